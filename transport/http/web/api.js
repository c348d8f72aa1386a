// The calls of the JSON API.

// A request that waits for one of the browser's connections times out like one to a silent node.
const connectionsHint = ' If other tabs use “Watch” or “Next event”, stop one: a browser opens only six connections to a node.';

// The node tells a caller without credentials which flags to use.
const commandLineHint = /: provide a token .*/;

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
    if (this.status === 401) return (token() ? 'The token was rejected: ' : 'A token is required (select “Token” above): ') + this.message.replace(commandLineHint, '');
    if (this.status === 403) return 'Permission denied: ' + this.message.replace(/^permission denied: /, '');
    return said;
  }
}

/**
 * Reports whether the node denied a request.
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

// Nodes audit each denied request. A denial therefore stands until the state changes, which may have changed the access.
const denials = new Map(); // by request: the error, and when it came
const denialMillis = 10000; // a denial stands at least this long, because a cluster's state may change all the time
let index = 0; // the node's applied index

// forgetDenials lets every request reach the node again. It is for what the user asks for.
export const forgetDenials = () => denials.clear();

// look is a read from the asked node's own copy: it works without a leader.
export async function look(path, query = {}) {
  const request = JSON.stringify([path, query]), denial = denials.get(request), askedAt = index;
  if (denial && (denial.index === index || performance.now() < denial.time + denialMillis)) throw denial.error;

  denials.delete(request);
  return call('GET', path, { ...query, stale: '1' }).catch((error) => {
    if (error.status === 403) denials.set(request, { error, index: askedAt, time: performance.now() });
    throw error;
  });
}

// readStatus returns the node's status. It is requested after a denial too, since nothing else tells of a change.
export async function readStatus() {
  const { data } = await call('GET', '/v1/status', { stale: '1' });
  index = data.applied_index;
  return data;
}
