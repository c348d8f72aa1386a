// Rates from counters: what two responses of GET /v1/top differ by. An unknown figure is undefined, never 0.

import { Timeline } from './chart.js';

const forget = 30000; // milliseconds after which an older figure says nothing
const recentSeconds = 3; // about the time that a topic's counter "recent" covers
const pauseMillis = 10000; // a slow topic keeps its rank during a pause of this length
const listedRoutes = 1000; // a response with this many routes may lack others

const unused = { published: 0, arrived: 0, offered: 0, delivered: 0, dropped: 0, queued: 0, failing: 0 };

// Counters holds one response.
class Counters {
  constructor(top, at) {
    Object.assign(this, { top, at, nodes: top.nodes.join(', ') });
    this.topics = new Map(top.topics.map((t) => [t.name, t]));
    this.links = new Map(top.topics.flatMap((t) => (t.links ?? []).map((l) => [linkKey(t.name, l.to, l.remote), l.forwarded])));
    this.routes = new Map((top.routes ?? []).map((r) => [routeKey(r), r.messages]));
    this.endpoints = new Map((top.endpoints ?? []).map((e) => [e.name, e.offered]));
  }

  // topic returns a topic's sums over the nodes, if they are known.
  topic(name) {
    const t = this.topics.get(name);
    if (!t) return this.top.truncated ? undefined : unused;
    return t.partial ? undefined : t;
  }

  forwarded({ from, to, remote }) {
    const t = this.topic(from);
    return t && (this.links.get(linkKey(from, to, remote)) ?? (t.more_links ? undefined : 0));
  }

  messages(route) { return this.routes.get(routeKey(route)) ?? (this.routes.size < listedRoutes ? 0 : undefined); }
}

export class Rates {
  constructor() {
    this.topics = new Map(); // by name: the listed counters, and their rates
    this.inflow = new Map(); // by name: what comes over links inside the cluster
    this.endpoints = new Map(); // by name
    this.ranks = new Map(); // by name; see rank
    this.timeline = new Timeline();
  }

  // take takes a response. The timeline also notes when the selected topic is idle.
  take(top, selected, at = performance.now()) {
    const was = this.now, now = this.now = new Counters(top, at);
    this.was = was?.nodes === now.nodes && at - was.at <= forget ? was : undefined; // sums over other nodes tell nothing
    this.nodes = now.nodes;
    this.missing = top.missing;

    this.topics = new Map(top.topics.map((t) => [t.name, this.figures(t.name, t)]));
    this.endpoints = new Map((top.endpoints ?? []).map((e) => [e.name, { ...e, rate: this.pace((c) => c.endpoints.get(e.name)) }]));
    this.inflow.clear();
    for (const t of top.topics) {
      for (const l of t.links ?? []) {
        const { rate } = this.link({ ...l, from: t.name });
        if (!l.remote && rate > 0) this.inflow.set(l.to, (this.inflow.get(l.to) ?? 0) + rate);
      }
    }
    this.total = { // with the subjects that name no topic
      ...top.events, published: top.published, rate: this.pace((c) => c.top.published),
      subjects: { ...top.subjects, rate: this.pace((c) => c.top.subjects?.published) },
      out: this.pace((c) => c.top.events?.delivered), lost: this.pace((c) => c.top.events?.dropped),
    };

    const names = [...new Set([...this.topics.keys(), ...this.inflow.keys()])];
    this.ranks = new Map(names.map((name) => [name, this.nextRank(name, at)]));
    if (this.total.rate !== undefined) this.record(names, selected, at);
  }

  // pace returns the growth per second of a counter. A counter that fell belongs to a restarted node or a new topic.
  pace(count) {
    const growth = this.was && count(this.now) - count(this.was);
    return growth >= 0 ? growth / (this.now.at - this.was.at) * 1000 : undefined;
  }

  figures(name, counters) {
    const pace = (count) => this.pace((c) => c.topic(name) && count(c.topic(name)));
    return {
      ...counters, failing: unreachable(counters),
      rate: pace((t) => t.published + t.arrived), out: pace((t) => t.delivered), lost: pace((t) => t.dropped),
    };
  }

  // record adds the known rates to the timeline.
  record(names, selected, at) {
    const sample = (f, incoming) => ({ incoming, delivered: f.out, dropped: f.lost, backlog: f.queued });
    const samples = names.map((name) => [name, sample(this.topic(name), this.flow(name))]);
    const complete = !this.was.top.truncated && !this.now.top.truncated;
    const kept = samples.filter(([name, s]) => name === selected || Object.values(s).some((value) => value !== 0));
    this.timeline.add(at, kept, sample(this.total, this.total.rate), complete);
  }

  // nextRank keeps a topic's rank while its rate is about the same, so that topics with equal rates keep their places.
  nextRank(name, at) {
    const rate = this.flow(name) ?? (this.topic(name).recent ?? 0) / recentSeconds, old = this.ranks.get(name);
    const alike = old?.rate > 0 && Math.abs(rate - old.rate) <= Math.max(1, old.rate / 4);
    if (alike && rate === 0 && at - old.at < pauseMillis) return old;
    return { rate: alike && rate > 0 ? old.rate : rate, at };
  }

  // rank says how busy a topic is now. It is for sorting, not for display.
  rank(name) { return this.ranks.get(name)?.rate ?? 0; }

  // flow is what goes through a topic, published on it or come over links.
  flow(name) {
    const { rate } = this.topic(name), inflow = this.inflow.get(name);
    return inflow ? (rate ?? 0) + inflow : rate;
  }

  // counted reports whether a topic's counters are known.
  counted(name) { return this.now?.topic(name) !== undefined; }

  topic(name) { return this.topics.get(name) ?? this.figures(name, unused); }

  route(r) { return { messages: this.now?.messages(r), rate: this.pace((c) => c.messages(r)) }; }

  link(l) { return { forwarded: this.now?.forwarded(l), rate: this.pace((c) => c.forwarded(l)) }; }
}

// unreachable counts a topic's failing subscribers and links. The status reports a queue group's problems.
const unreachable = (t) => t.failing - (t.failing_groups ?? 0);

// routeKey is what messages are counted by: entries of one type and subscription id count together.
export const routeKey = ({ mtype, subid }) => mtype + '|' + subid;

export const linkKey = (from, to, remote = '') => JSON.stringify([from, to, remote]);
