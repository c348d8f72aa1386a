// @ts-check
// Chooses the topics to draw when the graph is too large for its frame.

/**
 * @typedef {{id: string, name: string, remote?: string}} GraphNode
 * @typedef {{a: string, b: string}} Link A link from the node with the id a to the one with the id b.
 * @typedef {{nodes: Map<string, GraphNode>, at: Map<string, Link[]>}} Model The nodes and their links, by id.
 * @typedef {{ranks: Map<string, unknown>, rank(name: string): number}} Rates
 */

// A choice of the busiest topics is kept for at least this long.
const holdMillis = 10000;

/** Ranks the topics by traffic, and keeps the result while it is about right, so that the drawing does not jump. */
export class Busiest {
  /** @type {string[]} */
  #names = [];
  #chosenAt = -Infinity;

  /**
   * Returns up to limit topic names, busiest first. Idle topics are left out.
   * @param {Set<string>} existing
   * @param {Rates} rates
   * @param {number} limit
   */
  names(existing, rates, limit) {
    const load = (/** @type {string} */ name) => rates.rank(name);
    const ranked = [...rates.ranks.keys()].filter((name) => existing.has(name) && load(name) > 0)
      .sort((a, b) => load(b) - load(a)).slice(0, limit);
    const kept = this.#names.filter((name) => existing.has(name)), now = performance.now();
    const outdated = ranked.length !== kept.length || ranked.some((name, i) => load(name) > 2 * load(kept[i]));
    if (!kept.length || outdated && now - this.#chosenAt > holdMillis) {
      this.#names = ranked;
      this.#chosenAt = now;
      return ranked;
    }
    return kept;
  }
}

/**
 * Returns up to limit.nodes nodes, most important first: the seeds in their order, and then the nodes nearest to them.
 * At most limit.links links of each node are followed.
 * @param {Model} model
 * @param {string[]} seeds Node ids.
 * @param {{nodes: number, links: number}} limit
 * @returns {GraphNode[]}
 */
export function neighbourhood(model, seeds, limit) {
  const ids = new Set(seeds);
  for (const id of ids) { // also visits the ids that are added
    const room = Math.min(limit.nodes, ids.size + limit.links);
    for (const l of model.at.get(id) ?? []) {
      if (ids.size >= room) break;
      ids.add(l.a === id ? l.b : l.a);
    }
  }
  return [...ids].slice(0, limit.nodes).flatMap((id) => model.nodes.get(id) ?? []);
}

/**
 * Returns a node and those that it is linked with, up to limit in all. Its events reach no others.
 * @param {Model} model
 * @param {string} id
 * @param {number} limit
 * @returns {GraphNode[]}
 */
export function neighbours(model, id, limit) {
  const ids = new Set([id, ...(model.at.get(id) ?? []).flatMap((l) => [l.a, l.b])]);
  return [...ids].slice(0, limit).flatMap((other) => model.nodes.get(other) ?? []);
}
