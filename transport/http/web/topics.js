// The list of topics, and what one topic is like.

import { look } from './api.js';
import { charts } from './chart.js';
import { clientItem, countText, missingNotes } from './clients.js';
import { amount, byID, bytes, called, dateAndTime, el, fill, lasting, plain, plural, rate, whole } from './dom.js';
import { Events } from './events.js';
import { Failed } from './failed.js';
import { Graph, modelOf } from './graph.js';
import { Names } from './names.js';
import { Rows } from './rows.js';
import { destroyButton, linkForm, unlink, withdrawLinked } from './change.js';
import { Trace } from './trace.js';
import { findingNotes, topicProblems } from './troubles.js';
import { matcher, patch } from './view.js';

const shownMost = 200; // subscribers that are shown in full
const shownClients = 20; // NATS and HTTP subscribers that are shown; the Clients tab has all
const sortedByName = 60; // with more topics, the list starts with the busiest

export class Topics {
  constructor(page) {
    this.page = page;
    this.incoming = []; // the links from other clusters to the selected topic
    this.troubled = new Set(); // the topics that the status names in a problem
    this.model = modelOf({ topics: [], links: [] });
    this.list = new Rows(byID('topic-list'), {
      label: 'Topics', height: 34, columns: 'topic', key: (name) => name,
      draw: (name) => this.row(name), pick: (name) => this.pick(name),
    });
    this.graph = new Graph(byID('graph'), (name) => this.pick(name, true), (name) => this.hasProblem(name));
    this.said = el('div', { class: 'said', role: 'status' }); // outlasts a topic that it reports as destroyed
    this.events = new Events(page);
    this.failed = new Failed(page);
    this.trace = new Trace(page, (hops) => this.graph.trace(hops));
    document.addEventListener('visibilitychange', () => this.followValues());
    byID('topic-search').addEventListener('input', () => this.refill());
    byID('topic-order').addEventListener('change', () => this.refill());
  }

  row(name) {
    const f = this.page.rates.topic(name);
    return [this.model.names.has(name) ? this.names.draw(name) : el('del', {}, called(name)), mark(f, this.failedEvents(name), this.troubled.has(name)), el('span', { class: 'rate' }, this.page.rates.flowText(name))];
  }

  failedEvents(name) { return this.page.failedCounts.byTopic.get(name) ?? 0; }

  hasProblem(name) { return this.page.rates.topic(name).failing > 0 || this.failedEvents(name) > 0 || this.troubled.has(name); }

  // take takes an answer of GET /v1/graph.
  take(graph) {
    if (!this.own && graph.topics.length > sortedByName) byID('topic-order').value = 'rate';
    const before = this.basis();
    if (graph !== this.own) this.names = new Names(graph.topics.map((t) => t.name));
    withdrawLinked(this.own?.links ?? [], graph.links);
    this.own = graph;
    const exists = (name) => graph.topics.some((t) => t.name === name);
    this.model = modelOf(graph, this.incoming.filter((l) => exists(l.to)));
    this.outdate(before, this.basis());
    this.refill();
    this.redraw();
  }

  // basis returns the state on which the selected topic's traces rest.
  basis() {
    const name = this.selected;
    const links = (this.own?.links ?? []).filter((l) => l.from === name || l.to === name);
    return { id: this.own?.topics.find((t) => t.name === name)?.id, links: JSON.stringify(links.map((l) => [l.from, l.to, l.cost])) };
  }

  // outdate ends what was derived from an earlier basis. Streams end by themselves when their topic is destroyed.
  outdate(before, now) {
    if (before.links !== now.links || before.id !== now.id) this.trace.linksChanged();
  }

  refill() {
    const want = byID('topic-search').value, matches = matcher(want);
    const order = byID('topic-order').value;
    const destroyed = [...this.page.failedCounts.byTopic.keys()].filter((n) => !this.model.names.has(n));
    let names = [...destroyed, ...this.model.names];
    const all = names.length;
    if (want) names = names.filter((n) => matches(`${n} ${plain(n)}`));
    const { rates } = this.page;
    const trouble = (n, f = rates.topics.get(n)) => ((f?.failing ?? 0) + this.failedEvents(n) + Number(this.troubled.has(n))) * 1e9 + (f?.lost ?? 0) * 1e3 + (f?.queued ?? 0);
    const of = (n) => order === 'rate' ? rates.rank(n) : trouble(n);
    if (order !== 'name') names = names.map((n) => [n, of(n)]).sort((a, b) => b[1] - a[1]).map(([n]) => n);
    this.list.show(names);
    byID('topic-count').textContent = names.length === all ? whole(all) : `${whole(names.length)} of ${whole(all)}`;
  }

  // inSight returns the topics whose figures are shown, most important first.
  inSight() {
    const name = this.selected;
    const chosen = name === undefined ? [] : [name];
    const sources = chosen.flatMap((to) => this.model.into(to)).filter((l) => !l.cluster).map((l) => l.from);
    return [...new Set([...chosen, ...this.list.seen(), ...this.graph.names(), ...sources])];
  }

  // tick shows new rates.
  tick() {
    this.troubled = new Set(topicProblems(this.page.status).map((f) => f.topic));
    this.refill();
    this.redraw();
    this.detail();
  }

  redraw() { this.graph.draw(this.model, this.selected, this.page.rates); }

  // pick selects; on a phone, what the topic is like comes into sight.
  pick(name, into) {
    this.select(name, into);
    if (innerWidth <= 700) byID('detail').scrollIntoView();
  }

  // select chooses a topic; an undefined name none.
  select(name, into) {
    if (this.page.view === 'topics') this.page.remember('topics', name);
    this.show(name, into);
  }

  // show is select without a change of the address.
  show(name, into) {
    if (name === this.selected) return;
    this.selected = name;
    this.page.retitle();
    this.answer = this.clients = this.groups = undefined;
    if (name !== undefined) fill(this.said);
    this.events.select(name);
    this.failed.select(name);
    this.trace.select(name);
    byID('topic-tools').hidden = name === undefined;
    this.linkedFrom([]);
    this.list.choose(name, into);
    this.redraw();
    this.detail();
    this.refresh();
  }

  // refresh asks for the subscribers of the selected topic.
  async refresh() {
    const name = this.selected;
    if (name === undefined) return;
    // The failed events are not awaited, because their list waits for a frozen node.
    this.failed.poll(this.policy(name)?.durable ?? false, this.page.status?.problems.length > 0);
    const traced = this.trace.refresh();
    let answer, clients, incoming = [], groups = [], uncounted = [];
    try {
      [answer, clients, incoming] = (await Promise.all([
        look('/v1/subscribers', { topic: name }),
        look('/v1/clients', { topic: name, sort: 'backlog', limit: shownClients, rates: false }),
        look('/v1/links/incoming', { topic: name })])).map((response) => response.data);
      if (answer.some((s) => s.group)) ({ groups, missing: uncounted } = (await look('/v1/groups', { topic: name })).data);
    } catch (e) {
      answer = e;
    }
    if (name !== this.selected) return;
    Object.assign(this, { answer, clients, groups, uncounted });
    this.linkedFrom(incoming.filter((l) => l.cluster));
    this.detail();
    await traced;
  }

  policy(name) { return this.own?.topics.find((t) => t.name === name)?.policy; }

  // followValues shows the selected topic's latest values while they are in sight. A browser has few connections for all its tabs.
  followValues() {
    const inSight = this.page.view === 'topics' && !document.hidden;
    this.events.showValues(inSight && Boolean(this.policy(this.selected)?.latest));
  }

  // linkedFrom adds the links from other clusters to the graph, in place of the previous ones.
  linkedFrom(incoming) {
    const text = (links) => JSON.stringify(links.map((l) => [l.from, l.to, l.cost]));
    if (text(incoming) === text(this.incoming)) return;
    this.incoming = incoming;
    if (this.own) this.take(this.own);
  }

  // detail shows the selected topic, or the totals of all. The link form is replaced only when its topic changes.
  detail() {
    const name = this.selected, on = this.page.editing;
    this.events.enable(on);
    this.followValues();
    this.failed.draw();
    const changeable = on && name !== undefined && this.answer?.kind !== 'no_such_topic';
    if (!this.form || this.form.name !== name || this.form.changeable !== changeable) {
      this.form = { name, changeable };
      const changes = changeable ? [linkForm(name, this.page), destroyButton(name, this.page, this.said)] : [];
      fill(byID('detail-form'), ...changes, this.said);
    }
    if (name === undefined) {
      patch(byID('detail-head'), el('h2', {}, 'All topics'), ...this.counters(this.page.rates.total));
      return patch(byID('detail-body'), el('p', { class: 'note' }, 'Choose a topic in the list or the graph to see its subscribers, and to watch, publish and trace its events.'));
    }
    const close = el('button', { type: 'button', class: 'small', 'data-key': 'close', onclick: () => this.select(undefined) }, 'Close');
    const failed = this.answer instanceof Error;
    patch(byID('detail-head'), el('div', { class: 'bar' }, el('h2', {}, called(name)), close), ...failed ? [] : this.counters(this.page.rates.topic(name), name));
    patch(byID('detail-body'), ...failed ? [el('p', { class: 'bad' }, this.answer.kind === 'no_such_topic' ? 'There is no such topic.' : this.answer.words)] : this.told(name));
  }

  // counters shows the figures of a topic or of all, which are also the legend of the charts below them.
  counters(f, name) {
    const { rates } = this.page, { timeline } = rates;
    if (name === undefined ? !f : !rates.counted(name)) {
      return [el('p', { class: 'note' }, f?.partial ? 'The counters are unknown, because a node has not reported its part.' : 'Loading counters …')];
    }
    return [el('dl', { class: 'facts counters' },
      ...fact('Published', 'incoming', whole(f.published), rate(f.rate)), ...f.arrived ? fact('From outside', 'incoming', whole(f.arrived)) : [],
      ...f.subjects?.published ? fact('Without a topic', 'incoming', whole(f.subjects.published), rate(f.subjects.rate)) : [],
      ...name !== undefined && f.linked !== 0 ? fact('Over links', 'incoming', f.linked === undefined ? 'unknown' : whole(f.linked), rate(f.over)) : [],
      ...fact('Delivered', 'delivered', whole(f.delivered), rate(f.out)), ...fact('Dropped', 'dropped', whole(f.dropped), rate(f.lost), f.dropped > 0),
      ...fact('Backlog', 'backlog', rates.missing?.length ? atLeast(f.queued) : whole(f.queued))), charts(timeline.points(name))];
  }

  told(name) {
    if (!this.answer) return [el('p', { class: 'note' }, 'Loading subscribers …')];
    const links = this.answer.filter((s) => s.link), subscribers = this.answer.filter((s) => !s.link && !s.group);
    const { group: groupCount = 0, ...protocols } = this.clients.protocols;
    const count = countText({ total: this.clients.total - groupCount, protocols });
    const out = this.model.out(name), into = this.model.into(name);
    return [
      ...findingNotes(this.page.status, name),
      policyNote(this.policy(name)),
      ...this.queueGroups(),
      el('div', { class: 'bar' }, el('h3', {}, 'Subscribers ', el('span', { class: 'count' }, count)),
        this.clients.total && name ? el('a', { href: '#clients/' + encodeURIComponent(name) }, 'Show in Clients') : null),
      ...missingNotes(this.clients),
      ...this.clients.clients.filter((c) => c.kind !== 'subscriber' && c.kind !== 'group').map(clientItem),
      this.clients.next ? el('p', { class: 'note' }, 'Those with the largest backlogs are shown.') : null,
      subscribers.length > shownMost ? el('p', { class: 'note' }, `${shownMost} are shown, those with problems first.`) : null,
      ...worst(subscribers).map((s) => subscriber(s, this.clients.clients.find((c) => standsFor(c, s)), this.page.status?.node, this.clients.missing)),
      el('h3', {}, 'Links to ', el('span', { class: 'count' }, whole(out.length))),
      few(out),
      ...out.slice(0, shownMost).map((l, i) => this.link(l, links[i])),
      el('h3', {}, 'Links from ', el('span', { class: 'count' }, whole(into.length))),
      few(into),
      ...into.slice(0, shownMost).map((l) => el('div', { class: 'item' }, el('p', {}, l.cluster ? el('span', {}, called(l.from), el('span', { class: 'tag' }, 'other cluster')) : this.jump(l.from), ` cost ${l.cost} `, el('span', { class: 'rate' }, rate(this.page.rates.link(l).rate))))),
    ];
  }

  // queueGroups shows the selected topic's durable queue groups, if it has any.
  queueGroups() {
    if (!this.groups.length) return [];
    const local = new Map(this.answer.filter((s) => s.group).map((s) => [s.group, s]));
    const heard = this.clients.clients.filter((c) => c.kind === 'group');
    return [
      el('h3', {}, 'Queue groups ', el('span', { class: 'count' }, whole(this.groups.length))),
      few(this.groups),
      ...this.groups.slice(0, shownMost).map((g) => queueGroup(g, local.get(g.name), heard.find((c) => c.name === g.name), this.page.status?.node, this.uncounted)),
    ];
  }

  jump(name) { return el('button', { type: 'button', class: 'link', 'data-key': 'to ' + name, onclick: () => this.select(name, true) }, called(name)); }

  link(l, told) {
    const r = this.page.rates.link(l), forwarded = r.forwarded || (told?.forwarded ?? r.forwarded);
    return el('div', { class: 'item' },
      el('p', {}, l.remote ? called(l.to) : this.jump(l.to), l.remote ? el('span', { class: 'tag' }, l.remote) : null, ` cost ${l.cost} `,
        el('span', { class: 'rate' }, rate(r.rate)), this.page.editing ? el('button', { type: 'button', class: 'small', 'data-key': `unlink ${l.key} ${l.cost}`, onclick: () => unlink(l, this.page, this.said) }, 'Unlink') : null),
      l.at ? el('p', { class: 'note' }, `at ${plain(l.at)}`) : null,
      forwarded === undefined ? null : el('p', { class: 'note' }, `${plural(forwarded, 'event')} forwarded`),
      told?.state ? state(told, this.page.status?.node) : null);
  }
}

// mark shows a topic's problem or backlog in the list.
function mark(f, failedEvents, troubled) {
  if (failedEvents) return el('span', { class: 'warn' }, `⚠ ${amount(failedEvents)} failed`);
  const trouble = f.failing ? `${f.failing} failing` : f.lost > 0 ? 'drops' : troubled ? 'problem' : '';
  const backlog = f.queued > 0 ? `${amount(f.queued)} queued` : '';
  return trouble ? el('span', { class: 'warn', title: trouble }, `⚠ ${backlog || trouble}`) : el('span', { class: 'dim' }, backlog);
}

const few = (links) => links.length > shownMost ? el('p', { class: 'note' }, `The first ${shownMost} are shown.`) : null;

const fact = (name, series, value, perSecond = '', bad) => [
  el('dt', { class: 'key ' + series }, name), el('dd', { class: bad ? 'warn' : '' }, value), el('dd', { class: 'rate' }, perSecond)];

function worst(subscribers) {
  if (subscribers.length <= shownMost) return subscribers;
  const trouble = (s) => (s.state === 'retrying' ? 1e12 : 0) + dropped(s) * 1e3 + (s.queued ?? 0);
  return [...subscribers].sort((a, b) => trouble(b) - trouble(a)).slice(0, shownMost);
}

const dropped = (s) => Object.values(s.dropped ?? {}).reduce((a, b) => a + b, 0);

const standsFor = (client, s) => client.kind === 'subscriber' && client.name === s.identity;

const atLeast = (events) => events ? `≥ ${whole(events)}` : 'unknown';

// backlogText describes a receiver's backlog, which lacks the parts of the missing nodes.
function backlogText(events, missing) {
  if (!missing?.length) return `backlog ${whole(events)}`;
  return `backlog ${atLeast(events)} (${plain(missing.map((m) => m.node).join(', '))} not counted)`;
}

// queueGroup shows a group of GET /v1/groups. If known, s has its counters on this node, and client those of all nodes.
function queueGroup(g, s, client, node, missing) {
  const delivered = client && !client.counters_hidden ? `${whole(client.delivered)} delivered by all nodes, ` : '';
  return el('div', { class: 'item' },
    el('p', {}, called(g.name), el('span', { class: 'tag' }, 'queue group')),
    g.workers ? el('p', {}, plural(g.workers, 'worker')) : el('p', { class: g.backlog ? 'warn' : '' }, 'No worker. Its events wait until one connects.'),
    g.prefetch ? el('p', { class: 'note' }, `Prefetch: ${whole(g.prefetch)} for each worker`) : null,
    el('p', { class: 'note' }, delivered + backlogText(g.backlog, missing)),
    s?.state && (s.queued || dropped(s)) ? state({ ...s, state: groupState(s, g.workers) }, node) : null);
}

// groupState renames the state "retrying", which for a queue group is no outage.
function groupState(s, workers) {
  if (s.state !== 'retrying') return s.state;
  return workers ? 'repeating an event' : 'waiting for a worker';
}

// subscriber shows an Ice subscriber. client, if known, has its counters for the whole cluster.
function subscriber(s, client, node, missing) {
  const qos = Object.entries(s.qos ?? {});
  return el('div', { class: 'item' },
    el('p', {}, called(s.identity), el('span', { class: 'tag' }, 'Ice')),
    s.proxy ? el('p', { class: 'note' }, called(s.proxy)) : null,
    qos.length ? el('p', { class: 'note' }, 'QoS: ', qos.map(([k, v]) => plain(k) + '=' + plain(v)).join(', ')) : null,
    client && !client.counters_hidden ? el('p', { class: 'note' }, `${whole(client.delivered)} delivered by all nodes, ${backlogText(client.backlog, missing)}`) : null,
    s.state && (!client || s.queued || s.last_error || dropped(s)) ? state(s, node) : null);
}

// state says how a receiver is doing on the node that answers.
function state(s, node = '') {
  const lost = Object.entries(s.dropped ?? {}).map(([why, n]) => `${whole(n)} ${why.replaceAll('_', ' ')}`);
  const waits = s.queued ? ` (${bytes(s.queued_bytes)}${s.spooled_bytes ? `, ${bytes(s.spooled_bytes)} of it on disk` : ''}, the oldest for ${lasting(s.oldest_seconds)})` : '';
  return el('div', {},
    el('p', {}, `At ${plain(node)}: `, el('span', { class: 'state ' + s.state }, s.state === 'retrying' ? 'can’t be reached, retrying' : s.state), ` ${whole(s.delivered)} delivered, ${whole(s.queued)} queued${waits}`),
    lost.length ? el('p', { class: 'warn' }, 'Dropped: ' + lost.join(', ')) : null,
    s.last_error ? el('p', { class: s.state === 'retrying' ? 'bad' : 'note' }, `Last error, ${when(s.last_failure)}: `, called(s.last_error)) : null);
}

const when = (t) => t ? dateAndTime(t) : 'some time ago';

// policyNote describes a topic's delivery policy, if it has one.
function policyNote(p) {
  if (!p) return null;
  const time = (s) => s % 3600 === 0 ? `${s / 3600} h` : s % 60 === 0 ? `${s / 60} min` : `${s} s`;
  const kept = p.keep_seconds ? `for ${time(p.keep_seconds)}` : 'for an unlimited time, unless its identity is a UUID';
  return el('p', { class: 'note' },
    p.durable ? `Durable: delivered at least once to Ice subscribers, declared queue groups and links, but not to other NATS or HTTP subscribers. An unreachable Ice subscriber is kept ${kept}. ` : '',
    p.retry_seconds ? `A failed event is repeated for ${time(p.retry_seconds)}, and then set aside. ` : '',
    p.latest ? 'Holds the last event of each operation and floe.key, which a new subscriber gets first. ' : '',
    p.key ? `An event without floe.key takes it from its parameter ${p.key}. ` : '',
    p.receipts || p.latest ? 'floe answers each NATS request with a receipt. ' : '',
    p.max_age_seconds ? `Events expire after ${time(p.max_age_seconds)}${p.latest ? ', except as values for Ice subscribers and links' : ''}.` : '');
}
