// The calls of the JSON API.

// A request that waits for one of the browser's connections times out like one to a silent node.
const connectionsHint = ' If other tabs use “Watch” or “Next event”, stop one: a browser opens only six connections to a node.';

// Refused is an answer that is not 2xx, or none (status 0).
export class Refused extends Error {
  constructor(status, kind, message) {
    super(message);
    this.status = status;
    this.kind = kind;
  }

  // words says what it means to the person at the page.
  get words() {
    if (this.status === 0) return 'This node is not responding.' + (this.kind === 'timeout' ? connectionsHint : '');
    const said = this.message.charAt(0).toUpperCase() + this.message.slice(1);
    if (this.status === 401) return (token() ? 'The token was rejected: ' : 'A token is required (select “Token” above): ') + this.message;
    if (this.status === 403) return 'Permission denied: ' + this.message.replace(/^permission denied: /, '');
    return said;
  }
}

/**
 * Reports whether the node denied a request. Nodes log that, so the page does not repeat such a request by itself.
 * @param {unknown} error
 */
export const isDenial = (error) => error instanceof Refused && [401, 403].includes(error.status);

const key = 'floe-token';

// token is what goes along with each call, empty for none.
export function token() { return sessionStorage.getItem(key) ?? ''; }

export function useToken(text) {
  if (text === '') sessionStorage.removeItem(key);
  else sessionStorage.setItem(key, text);
}

/** @returns {Record<string, string>} the request headers that carry the token */
export function authorization() {
  if (/[^ -~]/.test(token())) throw new Refused(401, 'unauthorized', 'it has an invalid character, such as a curly quote');
  return token() === '' ? {} : { Authorization: 'Bearer ' + token() };
}

/**
 * Makes a path of the API relative to the page, which a proxy may serve under a prefix.
 * @param {string} path
 */
export const relative = (path) => '.' + path;

const patience = 8000; // milliseconds

// call makes a call. The query's values may be lists; a body that is no text
// is sent as JSON. It returns the answer, JSON or text, and its headers.
export async function call(method, path, query = {}, body, moreHeaders = {}) {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const v of [value ?? []].flat()) search.append(name, v);
  }
  const headers = { 'Floe-Timeout': String(patience), ...authorization(), ...moreHeaders };
  let answer, text;
  try {
    answer = await fetch(relative(path) + (search.size ? '?' + search : ''), {
      method, headers, cache: 'no-store', signal: AbortSignal.timeout(patience + 2000),
      body: body === undefined || typeof body === 'string' ? body : JSON.stringify(body),
    });
    text = await answer.text();
  } catch (e) {
    throw new Refused(0, e.name === 'TimeoutError' ? 'timeout' : 'unreachable', e.message);
  }
  /** @type {any} */
  let data = text;
  if ((answer.headers.get('Content-Type') ?? '').startsWith('application/json')) {
    try { data = JSON.parse(text); } catch { data = text; }
  }
  if (!answer.ok) throw new Refused(answer.status, data?.error?.kind ?? '', data?.error?.message ?? `the node answered with ${answer.status}`);
  return { data, headers: answer.headers };
}

// look is a read from the asked node's own copy: it works without a leader.
export const look = (path, query = {}) => call('GET', path, { ...query, stale: '1' });
