// The route table, the MEID map, and where a message would go.

import { forgetDenials, look } from './api.js';
import { byID, called, el, fill, plain, plural, rate, whole, write } from './dom.js';
import { Rows, most } from './rows.js';
import { matcher, patch, reveal } from './view.js';

export class Routes {
  constructor(page) {
    this.page = page;
    this.state = { routes: [], meids: [] };
    this.types = new Map(); // the names of message types, by number as text
    this.routes = new Rows(byID('route-list'), {
      label: 'Routes', height: (r) => this.height(r), columns: 'route',
      draw: (r) => [el('span', {}, r.mtype + ' ', el('span', { class: 'type' }, this.typeName(r))), cell(r.subid === '-1' ? 'none' : r.subid),
        r.sender ? addresses(r.sender) : el('span', { class: 'dim' }, 'any'), addresses(r.endpoints), el('span', { class: 'rate' }, rate(this.flow(r).rate))],
      key: (r) => r.record, pick: (r) => { this.trace(r); this.tell('route-picked'); },
    });
    this.endpoints = new Rows(byID('endpoint-list'), {
      label: 'Endpoints', height: 30, columns: 'endpoint', draw: (e) => this.endpoint(e), key: (e) => e.name,
      pick: () => this.tell('endpoint-picked'),
    });
    this.meids = new Rows(byID('meid-list'), {
      label: 'MEIDs', height: 30, columns: 'meid', draw: (m) => [m.meid, m.owner].map(cell),
      key: (m) => m.meid, pick: (m) => { byID('trace').elements.meid.value = m.meid; this.forgetTrace(); this.tell('meid-picked'); },
    });
    new ResizeObserver(() => this.refill()).observe(byID('route-head'));
    byID('route-search').addEventListener('input', () => this.refill());
    byID('meid-search').addEventListener('input', () => this.refill());
    byID('trace').addEventListener('submit', (e) => { e.preventDefault(); this.ask(); });
  }

  typeName(r) { return this.types.has(r.mtype) ? plain(this.types.get(r.mtype)) : ''; }

  // measure finds how many characters fit in a line of the columns Sender and Endpoints.
  measure() {
    byID('routes').classList.toggle('senders', this.state.routes.some((r) => r.sender));
    pen.font = '13px ui-monospace, monospace';
    const [sender, endpoints] = [...byID('route-head').children].slice(2, 4)
      .map((column) => Math.max(1, Math.floor((column.clientWidth - 1) / pen.measureText('0').width)));
    this.room = { sender, endpoints };
  }

  // height returns the height of a row in which each address starts a line, and none is cut off.
  height(r) {
    const lines = (text, room) => split(text).reduce((n, part) => n + Math.ceil(plain(part).length / room), 0);
    return 11 + lineHeight * Math.max(r.sender ? lines(r.sender, this.room.sender) : 1, lines(r.endpoints, this.room.endpoints));
  }

  flow(r) { return this.page.rates.route(r); }

  endpoint(e) {
    const trouble = [e.dead ? 'dead' : '', e.dropped ? `${whole(e.dropped)} dropped` : '', e.queued ? `${whole(e.queued)} queued` : ''].filter(Boolean).join(', ');
    return [cell(e.name), el('span', { class: 'warn' }, trouble ? '⚠ ' + trouble : ''), el('span', { class: 'rate' }, rate(e.rate))];
  }

  // told describes the chosen route, MEID and endpoint as they are now, if they still exist.
  told() {
    const r = this.routes.chosen && this.state.routes.find((r) => r.record === this.routes.chosen);
    const m = this.meids.chosen && this.state.meids.find((m) => m.meid === this.meids.chosen);
    const e = this.page.rates.endpoints.get(this.endpoints.chosen);
    const messages = r && this.flow(r).messages;
    this.picked('route-picked', r && r.record + (messages === undefined ? '' : `: ${plural(messages, 'message')} of this type and sub id went through floe`));
    this.picked('meid-picked', m && `${m.meid} belongs to ${m.owner}`);
    this.picked('endpoint-picked', e && `${e.name}: ${whole(e.delivered)} delivered, ${whole(e.queued)} queued, ${whole(e.dropped)} dropped${e.dead ? '; unreachable, so groups skip it' : ''}`);
  }

  // tell shows the description of what the user has just chosen.
  tell(id) {
    this.told();
    reveal(byID(id));
  }

  // tick shows new rates.
  tick() {
    const { endpoints, nodes } = this.page.rates;
    this.routes.paint();
    this.told();
    const all = [...endpoints.values()];
    byID('endpoints').hidden = all.length === 0;
    this.endpoints.show(all.sort((a, b) => Number(b.dead ?? false) - Number(a.dead ?? false) || b.rate - a.rate || b.offered - a.offered));
    write(byID('endpoint-count'), whole(all.length));
    write(byID('endpoint-note'), `Messages relayed by ${plain(nodes ?? '')}, per second and since startup. Direct messages between applications are not counted.`);
  }

  picked(id, text) { patch(byID(id), text ? called(text) : null); }

  trace(r) {
    const f = byID('trace').elements;
    f.mtype.value = r.mtype;
    f.subid.value = r.subid === '-1' ? '' : r.subid;
    f.sender.value = r.sender.split(',')[0];
    this.forgetTrace();
  }

  forgetTrace() {
    this.traced = undefined;
    fill(byID('traced'));
  }

  // refresh asks for the table if it is a newer one, or if the user waits for it.
  async refresh(awaited) {
    const relay = (await look('/v1/routes/relay')).data;
    this.page.tableVersion = relay.version;
    this.tick();
    await this.retrace();
    if (relay.version === this.version && !awaited) return;
    const [{ data, headers }, types] = await Promise.all([look('/v1/routes'), look('/v1/routes/types')]);
    this.types.clear();
    for (const { mtype, name } of types.data) this.types.set(String(mtype), [this.types.get(String(mtype)), name].filter(Boolean).join(', '));
    this.numbers = new Map(types.data.map((t) => [t.name.toUpperCase(), t.mtype]));
    fill(byID('type-names'), ...types.data.map((t) => el('option', { value: t.name }, String(t.mtype))));
    this.state = parse(data);
    this.version = relay.version;
    this.routesVersion = headers.get('Floe-Routes-Version');
    this.refill();
    this.told();
  }

  refill() {
    const { routes, meids } = this.state;
    const want = (id, all, text) => {
      const matches = matcher(byID(id).value);
      return byID(id).value ? all.filter((x) => matches(text(x))) : all;
    };
    const r = want('route-search', routes, (x) => `${x.record} ${plain(x.record)} ${this.typeName(x)}`), m = want('meid-search', meids, (x) => x.meid + ' ' + x.owner);
    this.measure();
    this.routes.show(r);
    this.meids.show(m);
    const count = (shown, all) => (shown === all ? whole(all) : `${whole(shown)} of ${whole(all)}`) + (shown > most ? `, the first ${whole(most)} listed` : '');
    byID('route-count').textContent = count(r.length, routes.length) + (this.routesVersion > 0 ? ` · version ${this.routesVersion} of the routes` : '');
    byID('meid-count').textContent = count(m.length, meids.length);
  }

  // ask asks where a message would go.
  async ask() {
    const form = byID('trace'), query = {};
    for (const name of ['mtype', 'subid', 'meid', 'sender']) {
      const value = form.elements[name].value;
      if (value !== '' || name === 'mtype') query[name] = value;
    }
    query.mtype = this.numbers?.get(query.mtype.trim().toUpperCase()) ?? query.mtype.trim();
    const mistake = this.mistakeIn(query);
    this.traced = mistake ? undefined : query;
    if (mistake) patch(byID('traced'), el('p', { class: 'bad' }, mistake));

    forgetDenials();
    await this.retrace();
    reveal(byID('traced'));
  }

  // mistakeIn describes what is wrong with the fields of a trace, if anything.
  mistakeIn({ mtype, subid = '' }) {
    if (subid !== '' && !isInt32(subid)) return 'The sub id must be a number, or empty for none.';
    if (mtype === '') return 'Enter a message type, as a number or a name.';
    if (isInt32(mtype)) return undefined;

    const similar = [...this.numbers?.keys() ?? []].filter(matcher(mtype)).slice(0, shownNames);
    const advice = similar.length ? `Similar names: ${similar.map(plain).join(', ')}.` : 'Enter a number, or choose a name from the list.';
    return `There is no message type “${plain(mtype)}”. ${advice}`;
  }

  // retrace repeats the last trace, so that its answer follows the routes and their endpoints.
  async retrace() {
    const query = this.traced;
    if (!query) return;
    try {
      const { data } = await look('/v1/trace/message', query);
      if (query === this.traced) patch(byID('traced'), ...found(data));
    } catch (e) {
      if (query !== this.traced) return;
      if (e.status === 400) this.traced = undefined;
      patch(byID('traced'), el('p', { class: 'bad' }, e.words));
    }
  }
}

const shownNames = 5; // of message types, for a mistyped one

const isInt32 = (text) => /^-?\d+$/.test(text) && Number(text) === (Number(text) | 0);

const pen = document.createElement('canvas').getContext('2d');
const lineHeight = 19; // of .addresses in style.css

// split cuts a list of addresses after each separator: a comma within a round-robin group, a semicolon between groups.
const split = (text) => text.split(/(?<=[,;])/);

const addresses = (text) => el('span', { class: 'addresses' }, ...split(text).map((part) => el('span', {}, plain(part))));

const cell = (text) => el('span', {}, plain(text));

const reasons = { no_entry: 'No destination: the table has no entry for it.', unknown_meid: 'No destination: the MEID is not known.', dead_endpoint: 'No destination: all its endpoints are dead.' };

// found says where a message goes.
function found(f) {
  const out = [];
  if (f.reason) out.push(el('p', { class: 'bad' }, reasons[f.reason] ?? 'No destination: ' + f.reason));
  else if (f.owner) out.push(el('p', { class: 'answer' }, 'To ', called(f.owner), ', the owner of the MEID.'));
  else out.push(...(f.groups ?? []).map((g, i) => el('p', { class: 'answer' }, i ? 'and a copy to ' : 'To ', ...g.flatMap((m, k) => [k ? ' or ' : '', called(m)]), g.length > 1 ? ', round robin.' : '.')));
  if (f.near?.length) out.push(el('p', {}, 'Similar MEIDs: ', f.near.map(plain).join(', ')));
  if (f.record) out.push(el('p', { class: 'note' }, 'Record: ', el('code', {}, plain(f.record))));
  out.push(el('ol', {}, ...f.why.map((w) => el('li', {}, plain(w)))));
  return out;
}

// parse reads a route text as floe writes it.
export function parse(text) {
  const routes = [], meids = [];
  for (const record of text.split('\n')) {
    const part = record.split('|');
    if (part[0] === 'mse') {
      const [mtype, ...senders] = part[1].split(',');
      routes.push({ record, mtype, sender: senders.join(','), subid: part[2], endpoints: part.slice(3).join('|') });
    } else if (part[0] === 'rte') {
      const [mtype, ...senders] = part[1].split(',');
      routes.push({ record, mtype, sender: senders.join(','), subid: '-1', endpoints: part.slice(2).join('|') });
    } else if (part[0] === 'mme_ar') {
      for (const meid of part[2].split(' ')) if (meid) meids.push({ meid, owner: part[1] });
    }
  }
  return { routes, meids };
}

