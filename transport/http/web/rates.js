// Rates from counters: what two responses of GET /v1/top differ by. An unknown figure is undefined, never 0.

import { Timeline } from './chart.js';
import { rate as rateText } from './dom.js';

// rateMillis is the shortest time over which a rate is taken. Events come in bursts, so a shorter one gives false peaks and gaps.
export const rateMillis = 2000;

const forget = 30000; // milliseconds after which an older figure says nothing
const recentSeconds = 3; // about the time that a topic's counter "recent" covers
const holdMillis = 10000; // how long a topic keeps its rank after a small change of its rate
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
    this.endpoints = new Map(); // by name
    this.ranks = new Map(); // by name; see rank
    this.timeline = new Timeline();
  }

  // take takes a response. Counters are those of the latest response, now. Rates are taken between start and end, and a
  // response that comes too soon after end, as after a click, leaves them alone.
  take(top, selected, at = performance.now()) {
    const now = this.now = new Counters(top, at);
    const comparable = this.end?.nodes === now.nodes && at - this.end.at <= forget; // sums over other nodes tell nothing
    const early = comparable && at - this.end.at < rateMillis;
    if (!early) {
      this.start = comparable ? this.end : undefined;
      this.end = now;
    }
    this.nodes = now.nodes;
    this.missing = top.missing;

    this.topics = new Map(top.topics.map((t) => [t.name, this.figures(t.name, t)]));
    this.endpoints = new Map((top.endpoints ?? []).map((e) => [e.name, { ...e, rate: this.pace((c) => c.endpoints.get(e.name)) }]));
    this.total = { // with the subjects that name no topic
      ...top.events, published: top.published, rate: this.pace((c) => c.top.published),
      subjects: { ...top.subjects, rate: this.pace((c) => c.top.subjects?.published) },
      out: this.pace((c) => c.top.events?.delivered), lost: this.pace((c) => c.top.events?.dropped),
    };
    if (early) return;

    const names = [...this.topics.keys()];
    this.ranks = new Map(names.map((name) => [name, this.nextRank(name, at)]));
    if (this.total.rate !== undefined) this.record(names, selected, at);
  }

  // pace returns the growth per second of a counter. A counter that fell belongs to a restarted node or a new topic.
  pace(count) {
    const growth = this.start && count(this.end) - count(this.start);
    return growth >= 0 ? growth / (this.end.at - this.start.at) * 1000 : undefined;
  }

  figures(name, counters) {
    const pace = (count) => this.pace((c) => c.topic(name) && count(c.topic(name)));
    const linked = (t) => t.linked ?? 0;
    return {
      ...counters, failing: unreachable(counters), linked: this.now && linked(counters), over: pace(linked),
      rate: pace((t) => t.published + t.arrived), out: pace((t) => t.delivered), lost: pace((t) => t.dropped),
    };
  }

  // record adds the known rates to the timeline, which also notes when the selected topic is idle.
  record(names, selected, at) {
    const sample = (f, incoming) => ({ incoming, delivered: f.out, dropped: f.lost, backlog: f.queued });
    const samples = names.map((name) => [name, sample(this.topic(name), this.flow(name))]);
    const complete = !this.start.top.truncated && !this.end.top.truncated;
    const kept = samples.filter(([name, s]) => name === selected || Object.values(s).some((value) => value !== 0));
    this.timeline.add(at, kept, sample(this.total, this.total.rate), complete);
  }

  // nextRank keeps a topic's rank while its rate stays the same, give or take one event or 1%, so that topics with equal
  // rates keep their places. The rank follows a small change, such as a slow topic's pause, once it has lasted for holdMillis.
  nextRank(name, at) {
    const rate = this.flow(name) ?? (this.topic(name).recent ?? 0) / recentSeconds, old = this.ranks.get(name);
    if (!old?.rate) return { rate, at };

    const change = Math.abs(rate - old.rate);
    if (rate > 0 && change <= Math.max(1000 / rateMillis, old.rate / 100)) return { rate: old.rate, at };
    if (change <= Math.max(1, old.rate / 4) && at - old.at < holdMillis) return old;
    return { rate, at };
  }

  // rank says how busy a topic is now. It is for sorting, not for display.
  rank(name) { return this.ranks.get(name)?.rate ?? 0; }

  // flow is what goes through a topic, published on it or come over links.
  flow(name) {
    const { rate, over } = this.topic(name);
    return rate === undefined || over === undefined ? undefined : rate + over;
  }

  // flowText is empty for an idle topic, and a dash if the flow is unknown although other rates are known.
  flowText(name) {
    const flow = this.flow(name);
    return flow === undefined && this.start ? '–' : rateText(flow);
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
