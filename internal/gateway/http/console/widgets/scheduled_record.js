// How a record of a queue's schedule is shown. The server lists only the beginning of its key and value.

import { h, muted } from '../lib/dom.js';
import { asDigits, decode } from '../lib/payload.js';
import { timestamp } from '../lib/zone.js';

const listedKeyBytes = 1024;

/**
 * @typedef {object} Scheduled see ScheduledMessage in docs/openapi.yaml
 * @property {number} partition_id
 * @property {number} offset
 * @property {number} due in microseconds since the epoch
 * @property {?string} key in base64
 * @property {string} value in base64
 * @property {number} value_size
 */

/** @param {Scheduled} record */
export const dueTime = (record) => timestamp(record.due).replace(/\.000$/, '');

/**
 * hasWholeKey is false if the listed key is empty, or may be the beginning of a longer one.
 * @param {Scheduled} record
 */
export const hasWholeKey = (record) => Boolean(record.key) && decode(record.key).length < listedKeyBytes;

/**
 * @param {Uint8Array} bytes
 * @param {boolean} truncated whether they may end within a character
 * @returns {?string} null if they are binary
 */
function asText(bytes, truncated) {
  try {
    const decoded = new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: truncated });
    return /[^\P{Cc}\t\n\r]/u.test(decoded) ? null : decoded;
  } catch {
    return null;
  }
}

/**
 * @param {Uint8Array} bytes
 * @param {boolean} truncated
 * @returns {Element}
 */
function preview(bytes, truncated) {
  if (bytes.length === 0) return h('span', { class: 'marker' }, 'empty');
  const content = asText(bytes, truncated) ?? `hex: ${asDigits(bytes)}`;
  const shown = truncated ? `${content}…` : content;
  return h('bdi', { class: 'excerpt', title: shown }, shown);
}

/** @param {Scheduled} record */
export const keyPreview = (record) => (record.key === null ? muted('–') : preview(decode(record.key), !hasWholeKey(record)));

/** @param {Scheduled} record */
export function valuePreview(record) {
  const bytes = decode(record.value);
  return preview(bytes, bytes.length < record.value_size);
}
