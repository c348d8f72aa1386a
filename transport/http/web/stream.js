// @ts-check
// Reads the API's streams, which have one JSON value per line. EventSource cannot send a token.

import { authorization, Refused, relative } from './api.js';

// The node sends a heartbeat every two seconds, so a stream that is silent for this long is broken.
const silenceMillis = 15000;

/**
 * Calls onLine with each line and its length, until the stream ends or signal is aborted. It throws Refused if the node
 * rejects the request, reports an error or stops responding.
 * @template Line
 * @param {string} path
 * @param {Record<string, string>} query
 * @param {AbortSignal} signal
 * @param {(line: Line, length: number) => void} onLine
 */
export async function readLines(path, query, signal, onLine) {
  const connection = new AbortController();
  const close = () => connection.abort();
  signal.addEventListener('abort', close);
  let watchdog = setTimeout(close, silenceMillis);
  try {
    const response = await fetch(`${relative(path)}?${new URLSearchParams(query)}`, {
      headers: { ...authorization(), 'Floe-Client': 'web UI' }, cache: 'no-store', signal: connection.signal,
    });
    if (!response.ok || !response.body) {
      const { error } = await response.json();
      throw new Refused(response.status, error.kind, error.message);
    }
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let partial = '';
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(watchdog);
      watchdog = setTimeout(close, silenceMillis);
      const lines = chunk.value.split('\n');
      lines[0] = partial + lines[0];
      partial = lines.pop() ?? '';
      for (const text of lines) {
        if (signal.aborted) return;
        const line = JSON.parse(text);
        if (line.error?.kind === 'not_ready') throw ended('this node stopped serving it');
        if (line.error) throw new Refused(statusOf(line.error.kind), line.error.kind, line.error.message);
        onLine(line, text.length);
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error instanceof Refused ? error : ended('this node did not respond');
  } finally {
    clearTimeout(watchdog);
    signal.removeEventListener('abort', close);
    close();
  }
}

/**
 * Returns the error of a stream that its node has ended or lost. It tells of the past, because it stays in sight after
 * the node is back.
 * @param {string} cause
 */
function ended(cause) {
  const time = new Date().toTimeString().slice(0, 8);
  return new Refused(503, 'not_ready', `the stream ended at ${time}, because ${cause}.`);
}

/**
 * Returns the HTTP status that an error in a stream would have had in a response, as far as Refused tells them apart.
 * @param {string} kind
 */
const statusOf = (kind) => kind === 'unauthorized' ? 401 : kind === 'forbidden' ? 403 : 500;
