// @ts-check
// Drops the responses to requests that the user has superseded.

export class Newest {
  #generation = 0;

  /** Supersedes the requests in flight. */
  cancel() { this.#generation++; }

  /**
   * Returns the outcome of a request. If the request is superseded first, the result never settles, so the code that
   * awaits it never continues.
   * @template T
   * @param {Promise<T>} request
   * @returns {Promise<T>}
   */
  async only(request) {
    const generation = this.#generation;
    await Promise.allSettled([request]);
    return generation === this.#generation ? request : new Promise(() => {});
  }
}
