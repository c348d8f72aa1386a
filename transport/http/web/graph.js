// The picture of the topic graph.

import { amount, byID, el, fill, plain, rate, short, shortLabels, svg, table, called, write } from './dom.js';
import { layout } from './layout.js';
import { linkKey } from './rates.js';
import { Busiest, neighbourhood, neighbours } from './subgraph.js';

// The overview of up to this many nodes is drawn whole. Of a larger graph, as much is drawn as fits at a legible zoom.
const alwaysWhole = 30;
const legibleZoom = 0.8, largestZoom = 2.5, margin = 20;

// A phone scrolls the graph instead of shrinking it.
const phone = () => innerWidth < 700;

// limits are how many nodes are drawn at a time, and of how many links of each.
const limits = () => phone() ? { nodes: 24, links: 6 } : { nodes: 60, links: 12 };

const pen = document.createElement('canvas').getContext('2d');
const font = '13px system-ui, sans-serif';

function measure(text) {
  pen.font = font;
  return pen.measureText(text).width;
}

// costText is a cost in few characters; the table has it in full.
function costText(cost) {
  if (cost === 2147483647) return 'max';
  if (cost === -2147483648) return 'min';
  return Math.abs(cost) < 1e6 ? String(cost) : (cost < 0 ? '≈-' : '≈') + amount(Math.abs(cost));
}

const labelWidth = (l) => Math.max(44, measure(costText(l.cost)) + 10);

// nodeID tells the topics of this cluster from other targets of links.
const nodeID = (name, remote) => JSON.stringify([name, remote ?? '']);

export class Graph {
  constructor(box, pick, hasProblem) {
    Object.assign(this, { box, pick, hasProblem, zoom: 1, drawnAs: '', busiest: new Busiest() });
    byID('zoom-in').addEventListener('click', () => this.zoomBy(1.25));
    byID('zoom-out').addEventListener('click', () => this.zoomBy(1 / 1.25));
    byID('zoom-fit').addEventListener('click', () => this.fit());
    this.drag();
    new ResizeObserver(() => this.model && this.draw(this.model, this.selected, this.rates)).observe(box, { box: 'border-box' });
  }

  // draw draws the graph, or the part that matters most.
  draw(model, selected, rates) {
    if (selected !== this.selected) this.zoomChosen = false;
    Object.assign(this, { model, selected, rates });
    if (!this.box.clientWidth) return;
    const frame = { w: this.box.offsetWidth - 4, h: this.box.offsetHeight - 4 };
    const focus = model.names.has(selected);
    const whole = !focus && model.nodes.size <= limits().nodes;
    const choice = model.nodes.size > alwaysWhole || !whole ? this.choose() : undefined;
    const all = whole ? [...model.nodes.values()] : choice.nodes;
    const signature = () => JSON.stringify([all.map((n) => n.id), cut(model, all).links.map((l) => [l.key, l.cost]),
      model.links.length, model.nodes.size, this.partial && choice?.nodes.map((n) => n.id), frame, focus]);
    if (signature() !== this.drawnAs) {
      this.part = this.arrange(whole ? all : undefined, choice, frame);
      this.drawnAs = signature();
      this.paint();
      this.write();
    }
    this.mark();
    this.flow();
  }

  // choose returns the candidates for a partial drawing, most important first: the selected topic and its neighbours,
  // or else the busiest topics, or else the nodes around the topic with the most links.
  choose() {
    const { model, selected, rates } = this, limit = limits();
    const around = (name) => ({
      nodes: neighbourhood(model, [nodeID(name)], limit), centre: nodeID(name),
      title: `Around “${short(name, 24)}”`, which: `those nearest to “${short(name, 40)}”`,
    });
    if (model.names.has(selected)) {
      const id = nodeID(selected);
      return { ...around(selected), nodes: neighbours(model, id, limit.nodes), focus: id, which: 'with only the links of this topic' };
    }
    const busy = this.busiest.names(model.names, rates, limit.nodes).map((name) => nodeID(name));
    if (busy.length) {
      return { nodes: neighbourhood(model, busy, { ...limit, links: 2 }), title: 'Busiest topics', which: 'the busiest first' };
    }
    if (model.links.length) return around(model.most);
    return { nodes: [...model.nodes.values()].slice(0, limit.nodes), title: 'Graph', which: 'in order of name' };
  }

  // arrange lays out all nodes, if given and legible, and otherwise as many of the choice as are.
  arrange(all, choice, frame) {
    const legible = (part) => phone() || part.zoom >= legibleZoom;
    let part = all && place(cut(this.model, all), frame);
    this.partial = Boolean(choice && !(part && legible(part)));
    if (!this.partial) return { ...part, title: 'Graph', note: all.length ? '' : 'There are no topics yet.' };
    const fewestNodes = this.selected === undefined ? 12 : 8; // a selected topic leaves the graph less height
    for (let n = choice.nodes.length; ; n = Math.max(fewestNodes, Math.floor(n * 0.85))) {
      part = place(cut(this.model, choice.nodes.slice(0, n), choice.focus), frame);
      if (legible(part) || n <= fewestNodes) break;
    }
    const note = `${part.nodes.length} of ${this.model.nodes.size} are drawn, ${choice.which}.`;
    return { ...part, title: choice.title, centre: choice.centre, note };
  }

  // trace marks the links of a trace, which map linkKey to whether the link forwards the event. Without hops it
  // removes the marks.
  trace(hops) {
    this.hops = hops;
    if (!this.part) return;
    this.mark();
    this.flow();
  }

  // names are the topics that are drawn.
  names() { return this.part ? this.part.nodes.filter((n) => !n.remote).map((n) => n.name) : []; }

  paint() {
    const { nodes, links, placed, down } = this.part;
    this.size = { w: placed.width + 2 * margin, h: placed.height + 2 * margin };
    this.edges = [];
    const lines = svg('g', { class: 'lines' });
    const labels = svg('g', { class: 'labels' });
    for (const [line, points] of placed.lines) this.edge(line.of, points, placed.labels.get(line), down, lines, labels);
    const boxes = svg('g', {}, ...nodes.map((n) => this.node(n, placed.place.get(n.id))));
    const about = `${nodes.length} nodes and ${links.length} links drawn; also listed in the table below`;
    this.picture = svg('svg', { viewBox: `${-margin} ${-margin} ${this.size.w} ${this.size.h}`, role: 'group', 'aria-label': about }, arrowhead(), lines, labels, boxes);
    const { scrollLeft, scrollTop } = this.box;
    fill(this.box, this.picture);
    if (this.zoomChosen) {
      this.scale(this.zoom);
      this.box.scrollTo(scrollLeft, scrollTop);
      return;
    }
    // An overview that would be too small to read opens enlarged, and scrolls.
    this.fit(this.selected === undefined ? legibleZoom : 0);
  }

  node(n, { x, y }) {
    const act = () => { if (!n.remote) this.pick(n.name); };
    n.y = y;
    n.rate = svg('text', { class: 'rate', x, y: y + 14, 'text-anchor': 'middle' });
    n.words = svg('text', { x, y, 'text-anchor': 'middle', class: n.name === '' ? 'dim' : '' }, n.text);
    n.kind = n.remote || 'topic';
    n.group = svg('g', {
      class: 'node' + (n.remote ? ' remote' : ''), 'data-key': n.id,
      ...(n.remote ? { role: 'img' } : { tabindex: 0, role: 'button', onclick: act, onkeydown: (e) => { if (e.key === 'Enter' || e.key === ' ') { e.preventDefault(); act(); } } }),
    }, svg('title', {}, `${n.kind} ${plain(n.name)}`), svg('rect', { x: x - n.w / 2, y: y - n.h / 2, width: n.w, height: n.h, rx: n.remote ? 3 : 10 }), n.words, n.rate);
    return n.group;
  }

  edge(l, points, spot, down, lines, labels) {
    const path = svg('path', { d: curve(points, down), 'marker-end': 'url(#arrow)' });
    lines.append(path);
    const cost = costText(l.cost);
    const words = svg('text', { x: spot.x, y: spot.y + 4, 'text-anchor': 'middle' }, cost);
    const flow = svg('text', { class: 'rate', x: spot.x, y: spot.y + 11, 'text-anchor': 'middle' });
    const plate = svg('rect', { x: spot.x - measure(cost) / 2 - 5, y: spot.y - 9, width: measure(cost) + 10, height: 17, rx: 5 });
    const point = (on) => () => path.toggleAttribute('data-pointed', on);
    labels.append(svg('g', { class: 'label', onpointerenter: point(true), onpointerleave: point(false) }, svg('title', {}, `${plain(l.from)} → ${plain(l.to)}, cost ${l.cost}`), plate, words, flow));
    this.edges.push({ l, path, words, flow, plate, spot, down });
  }

  mark() {
    const id = this.selected === undefined ? '' : nodeID(this.selected);
    for (const n of this.part.nodes) {
      n.group.classList.toggle('selected', n.id === id);
      n.group.classList.toggle('bad', !n.remote && this.hasProblem(n.name));
    }
    const reached = new Set([id]);
    for (const e of this.edges) {
      e.near = e.l.a === id || e.l.b === id;
      if (this.hops?.get(e.l.key)) reached.add(e.l.a).add(e.l.b);
    }
    for (const n of this.part.nodes) n.group.classList.toggle('faded', Boolean(this.hops) && !reached.has(n.id));
  }

  // flow shows what goes over the links at the moment.
  flow() {
    const { nodes, missing } = this.rates;
    write(byID('graph-note'), [this.part.note, this.part.links.length && !this.part.note ? 'Numbers on links are costs.' : '', nodes ? `Rates from ${plain(nodes)}.` : '', missing?.length ? `${plain(missing.join(', '))} did not answer.` : ''].filter(Boolean).join(' '));
    for (const n of this.part.nodes) {
      const events = n.remote ? '' : this.rates.flowText(n.name);
      const below = events || (n.more ? `+${n.more} link${n.more > 1 ? 's' : ''}` : '');
      write(n.rate, below);
      n.group.setAttribute('aria-label', accessibleName(n, below));
      n.rate.classList.toggle('dim', !events);
      n.words.setAttribute('y', below ? n.y - 1 : n.y + 5);
    }
    for (const e of this.edges) {
      const r = this.rates.link(e.l).rate;
      const hop = this.hops && { true: 'passes', false: 'filtered', undefined: 'faded' }[this.hops.get(e.l.key)];
      this.label(e, !hop ? rate(r) : hop === 'faded' ? '' : hop);
      e.words.parentNode.setAttribute('class', 'label ' + (hop ?? ''));
      e.path.setAttribute('class', hop ?? (e.near ? 'near ' : '') + (r > 0 ? r < 10 ? 'flow slow' : r < 1000 ? 'flow' : 'flow fast' : ''));
    }
    for (const [l, cell] of this.cells ?? []) {
      const r = this.rates.link(l).rate;
      write(cell, r === undefined ? 'unknown' : amount(r) + '/s');
    }
  }

  // label writes text below a link's cost. A plate keeps the line off the cost, and off the text only if the line runs
  // down through it. A plate as wide as the text would hide most of a short horizontal arrow.
  label({ l, words, flow, plate, spot, down }, text) {
    if (flow.textContent === text) return;
    write(flow, text);
    if (!down) return flow.setAttribute('y', spot.y + 18);
    const width = Math.max(measure(costText(l.cost)), measure(text)) + 10;
    plate.setAttribute('width', width);
    plate.setAttribute('x', spot.x - width / 2);
    plate.setAttribute('height', text ? 30 : 17);
    plate.setAttribute('y', spot.y - (text ? 15 : 9));
    words.setAttribute('y', spot.y + (text ? -2 : 4));
  }

  // write says what is drawn as text.
  write() {
    this.cells = [];
    const rows = this.part.links.map((l) => {
      const cell = el('span');
      this.cells.push([l, cell]);
      return [called(l.from), called(l.to), String(l.cost), l.remote ?? 'topic', cell];
    });
    const linked = new Set(this.part.links.flatMap((l) => [l.a, l.b]));
    const alone = this.part.nodes.filter((n) => !linked.has(n.id));
    fill(byID('graph-table'),
      rows.length ? table('Links drawn', ['From', 'To', 'Cost', 'Leads to', 'Events'], rows) : null,
      alone.length ? el('p', {}, 'Without links: ', ...alone.flatMap((n, i) => [i ? ', ' : '', called(n.name)])) : null);
    write(byID('graph-title'), this.part.title);
  }

  // zoomBy sets a zoom that outlasts new drawings, until the user clicks Fit or selects another topic.
  zoomBy(factor) {
    this.zoomChosen = true;
    this.scale(this.zoom * factor);
  }

  fit(leastZoom = 0) {
    this.zoomChosen = false;
    this.scale(phone() ? Math.min(1, Math.max(this.box.clientWidth / this.size.w, 0.72)) : Math.max(leastZoom, this.part.zoom));
    const id = this.part.centre ?? (this.selected === undefined ? '' : nodeID(this.selected));
    const at = this.part.nodes.find((n) => n.id === id);
    const rect = at?.group.querySelector('rect');
    if (rect) {
      this.box.scrollLeft = (Number(rect.getAttribute('x')) + at.w / 2 + margin) * this.zoom - this.box.clientWidth / 2;
      this.box.scrollTop = (Number(rect.getAttribute('y')) + at.h / 2 + margin) * this.zoom - this.box.clientHeight / 2;
    }
  }

  scale(z) {
    this.zoom = Math.min(3, Math.max(0.02, z));
    this.picture.setAttribute('width', this.size.w * this.zoom);
    this.picture.setAttribute('height', this.size.h * this.zoom);
  }

  // drag has the mouse move the picture; fingers and keys scroll it anyway.
  drag() {
    let from;
    this.box.addEventListener('pointerdown', (e) => {
      if (e.pointerType === 'mouse' && !e.target.closest('.node')) from = { x: e.clientX + this.box.scrollLeft, y: e.clientY + this.box.scrollTop };
    });
    addEventListener('pointermove', (e) => {
      if (!from) return;
      this.box.scrollLeft = from.x - e.clientX;
      this.box.scrollTop = from.y - e.clientY;
    });
    addEventListener('pointerup', () => { from = undefined; });
  }
}

// cut returns some nodes with the links among them, and how many more each has. The nodes are copies, sorted by id so
// that their places do not depend on their rank. If focus is the id of a node, only its links are included.
function cut(model, some, focus) {
  const wanted = (l) => focus === undefined || l.a === focus || l.b === focus;
  const links = new Set();
  const there = new Set(some.map((n) => n.id));
  const nodes = [...there].sort().map((id) => {
    const its = model.at.get(id) ?? [], drawn = its.filter((l) => there.has(l.a) && there.has(l.b) && wanted(l));
    for (const l of drawn) links.add(l);
    return { ...model.nodes.get(id), more: its.length - drawn.length };
  });
  return { nodes, links: [...links] };
}

// place lays out a part for a frame, and adds the zoom at which it fits. Links lead to the right, unless downwards
// fits much better.
function place({ nodes, links }, frame) {
  const texts = shortLabels(nodes.map((n) => n.name), phone() ? 13 : 22);
  for (const n of nodes) {
    n.text = texts.get(n.name);
    n.w = Math.max(n.more ? 84 : 62, Math.ceil(measure(n.text)) + 26);
    n.h = 40;
  }
  const lines = links.map((l) => ({ from: l.a, to: l.b, of: l, w: labelWidth(l), h: 31 }));
  const attempt = (down) => {
    const placed = layout(nodes, lines, phone() ? { down, room: frame.w } : { down, frame });
    const zoom = Math.min(largestZoom, frame.w / (placed.width + 2 * margin), frame.h / (placed.height + 2 * margin));
    return { nodes, links, placed, down, zoom };
  };
  const down = attempt(true);
  if (phone()) return down;
  const right = attempt(false);
  return down.zoom > 1.2 * right.zoom ? down : right;
}

// modelOf prepares an answer of GET /v1/graph, with some links from other clusters.
export function modelOf({ topics, links: own }, incoming = []) {
  const at = new Map(), links = [...own, ...incoming];
  const nodes = new Map(topics.map(({ name }) => [nodeID(name), { id: nodeID(name), name }]));
  const add = (id, l) => { if (at.has(id)) at.get(id).push(l); else at.set(id, [l]); };
  for (const l of links) {
    const origin = l.cluster && 'floe ' + l.cluster;
    l.a = nodeID(l.from, origin);
    l.b = nodeID(l.to, l.remote);
    l.key = linkKey(l.from, l.to, l.remote);
    if (origin) nodes.set(l.a, { id: l.a, name: l.from, remote: origin });
    if (l.remote) nodes.set(l.b, { id: l.b, name: l.to, remote: l.remote });
    add(l.a, l);
    if (l.b !== l.a) add(l.b, l);
  }
  const names = new Set(topics.map((t) => t.name));
  let most = topics[0]?.name, n = -1;
  for (const t of topics) {
    const has = at.get(nodeID(t.name))?.length ?? 0;
    if (has > n) { most = t.name; n = has; }
  }
  const of = (name) => at.get(nodeID(name)) ?? [];
  return { topics, links, nodes, at, names, most, out: (name) => of(name).filter((l) => l.a === nodeID(name)), into: (name) => of(name).filter((l) => l.to === name && !l.remote) };
}

// accessibleName contains a node's visible text, for speech input, and then its full name if that text shortens it.
function accessibleName(n, below) {
  const full = plain(n.name);
  return [n.kind, n.text, below, n.text === full ? '' : `(${full})`].filter(Boolean).join(' ');
}

// curve is a line through the points that leaves and arrives the way links lead.
function curve(points, down) {
  const [first, ...rest] = points;
  let d = `M${first}`, [x, y] = first;
  for (const [u, v] of rest) {
    d += down ? `C${x},${(y + v) / 2} ${u},${(y + v) / 2} ${u},${v}` : `C${(x + u) / 2},${y} ${(x + u) / 2},${v} ${u},${v}`;
    [x, y] = [u, v];
  }
  return d;
}

function arrowhead() {
  return svg('defs', {}, svg('marker', { id: 'arrow', viewBox: '0 0 8 8', refX: 7.5, refY: 4, markerWidth: 8, markerHeight: 8, orient: 'auto-start-reverse', markerUnits: 'userSpaceOnUse' },
    svg('path', { d: 'M0,0.6L8,4L0,7.4z' })));
}
