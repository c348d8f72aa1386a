// @ts-check
// The commands in the texts of the status.

import { el, plain } from './dom.js';

// A text either quotes a command in backticks, or names it in its prose. There, only known words show where it ends.
const verbs = 'access|backup|cert|clients|clusters|config|drain|failed|group|join|keys|leave|links?|members|' +
  'policy|recover|remove|restore|routes|salvage|status|token|transfer|unlink|unsubscribe';
const subcommands = 'add|apps|check|client|compare|default|discard|forget|grant|join|list|listeners|off|remove|' +
  'replay|revoke|set|show|standby';
const argument = `${subcommands}|--role [a-z]+|--[a-z-]+|[A-Z][A-Z:@]*[A-Z]`;
const inProse = `(?<!\\b(?:a|other|different) )\\bfloe (?:${verbs})\\b(?: (?:${argument})\\b)*`;
const command = new RegExp(`(\`[^\`]+\`|${inProse})`);

/**
 * Returns a text as nodes, with each command as code.
 * @param {string} text
 * @returns {(Node | string)[]}
 */
export function withCommands(text) {
  const parts = String(plain(text)).split(command);
  return parts.map((part, i) => i % 2 ? el('code', {}, part.replace(/^`|`$/g, '')) : part);
}
