// Rates from counters: what two answers of GET /v1/top, or of GET /v1/traffic, differ by.

import { Timeline } from './chart.js';

const forget = 30000; // milliseconds after which an older figure says nothing
export const countedTopics = 1000; // GET /v1/top has the counters of this many topics of each node, and as many links

export class Rates {
  constructor() {
    this.topics = new Map(); // by name: the node's figures, and those per second
    this.links = new Map(); // by linkKey
    this.inflow = new Map(); // by name: what comes over links inside the cluster
    this.routes = new Map(); // by routeKey
    this.endpoints = new Map(); // by name
    this.total = { published: 0, delivered: 0, dropped: 0, queued: 0, rate: 0, out: 0, lost: 0 }; // of all topics
    this.timeline = new Timeline();
  }

  // take takes an answer; all says that it is about all topics.
  take(answer, all, now = performance.now()) {
    const nodes = (answer.nodes ?? [answer.node]).join(', ');
    const comparable = nodes === this.nodes && now - this.total.at <= forget;
    if (nodes !== this.nodes) for (const m of [this.topics, this.links, this.routes, this.endpoints]) m.clear(); // sums over other nodes tell nothing
    this.nodes = nodes;
    this.missing = answer.missing ?? [];
    // An answer omits what has had no traffic. If the last one was complete, what is new in this one was at zero then.
    const complete = comparable && this.hasAll && Math.max(this.topics.size, this.links.size) < countedTopics;
    const zero = complete ? { at: this.total.at, published: 0, arrived: 0, delivered: 0, dropped: 0, forwarded: 0 } : undefined;
    this.hasAll = all;
    for (const t of answer.topics) {
      const was = this.topics.get(t.name) ?? zero;
      this.topics.set(t.name, { ...t, at: now, failing: unreachable(t), rate: pace(was, t, now, (c) => c.published + c.arrived),
        out: pace(was, t, now, (c) => c.delivered), lost: pace(was, t, now, (c) => c.dropped) });
      for (const l of t.links ?? []) {
        const key = linkKey(t.name, l.to, l.remote);
        this.links.set(key, { ...l, at: now, rate: pace(this.links.get(key) ?? zero, l, now, (c) => c.forwarded) });
      }
    }
    this.routes = paced(this.routes, answer.routes, now, routeKey, (c) => c.messages);
    this.endpoints = paced(this.endpoints, answer.endpoints, now, (e) => e.name, (c) => c.offered);
    if (all) for (const m of [this.topics, this.links]) for (const [key, f] of m) if (f.at !== now) m.delete(key); // they are gone
    this.inflow.clear();
    for (const l of this.links.values()) if (!l.remote && l.rate > 0) this.inflow.set(l.to, (this.inflow.get(l.to) ?? 0) + l.rate);
    this.record(answer, comparable, now);
  }

  // record updates the totals, and adds the rates to the timeline if they could be computed. The totals of GET /v1/top
  // include subjects without a topic.
  record({ events, published, subjects }, comparable, now) {
    const all = [...this.topics.values()], sum = (of) => all.reduce((n, t) => n + of(t), 0);
    const was = comparable ? this.total : undefined;
    const counts = events ?? { delivered: sum((t) => t.delivered), dropped: sum((t) => t.dropped), queued: sum((t) => t.queued) };
    this.total = {
      ...counts, at: now, published: published ?? sum((t) => t.published + t.arrived),
      rate: published === undefined ? sum((t) => t.rate) : pace(was, { published }, now, (c) => c.published),
      subjects: subjects && { ...subjects, at: now, rate: pace(was?.subjects, subjects, now, (c) => c.published) },
      out: pace(was, counts, now, (c) => c.delivered), lost: pace(was, counts, now, (c) => c.dropped),
    };
    if (!comparable) return;
    const sample = (f, incoming) => ({ incoming, delivered: f.out, dropped: f.lost, backlog: f.queued });
    const names = new Set([...this.topics.keys(), ...this.inflow.keys()]);
    this.timeline.add(now, [...names].map((n) => [n, sample(this.topic(n), this.flow(n))]), sample(this.total, this.total.rate));
  }

  // flow is what goes through a topic, published on it or come over links.
  flow(name) { return this.topic(name).rate + (this.inflow.get(name) ?? 0); }

  topic(name) { return this.topics.get(name) ?? { published: 0, arrived: 0, offered: 0, delivered: 0, dropped: 0, queued: 0, failing: 0, rate: 0, out: 0, lost: 0 }; }

  route(r) { return this.routes.get(routeKey(r)) ?? { messages: 0, rate: 0 }; }

  link(l) { return this.links.get(linkKey(l.from, l.to, l.remote)) ?? { forwarded: 0, rate: 0 }; }
}

// unreachable counts a topic's failing subscribers and links. The status reports a queue group's problems.
const unreachable = (t) => t.failing - (t.failing_groups ?? 0);

// paced are figures by key, with how many per second since the older ones.
function paced(older, figures, now, key, count) {
  return new Map((figures ?? []).map((f) => [key(f), { ...f, at: now, rate: pace(older.get(key(f)), f, now, count) }]));
}

// routeKey is what messages are counted by: entries of one type and subscription id count together.
export const routeKey = ({ mtype, subid }) => mtype + '|' + subid;

export const linkKey = (from, to, remote = '') => JSON.stringify([from, to, remote]);

function pace(was, now, at, count) {
  if (!was || at - was.at > forget || at <= was.at) return 0;
  return Math.max(0, (count(now) - count(was)) / (at - was.at) * 1000);
}
