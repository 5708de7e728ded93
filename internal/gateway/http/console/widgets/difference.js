// The difference between two texts, line by line.

import { h } from '../lib/dom.js';
import { number } from '../lib/format.js';

const maxCells = 2 ** 24; // of the table below; a larger change is shown as one replacement
const context = 8; // unchanged lines on each side of a change

// align returns [mark, line] pairs that keep a longest common subsequence. A mark is '-', '+' or ' '.
function align(before, after) {
  const width = after.length + 1;
  if ((before.length + 1) * width > maxCells) return [...before.map((line) => ['-', line]), ...after.map((line) => ['+', line])];
  const common = new Uint16Array((before.length + 1) * width); // its length for each pair of suffixes
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      const at = i * width + j;
      common[at] = before[i] === after[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  const lines = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    const at = i * width + j;
    if (before[i] === after[j]) {
      lines.push([' ', before[i++]]);
      j++;
    } else if (j === after.length || (i < before.length && common[at + width] >= common[at + 1])) {
      lines.push(['-', before[i++]]);
    } else {
      lines.push(['+', after[j++]]);
    }
  }
  return lines;
}

// compareLines returns the runs of lines that have the same mark, as {mark, lines}.
export function compareLines(before, after) {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const middle = (lines) => lines.slice(head, lines.length - tail);
  const runs = [{ mark: ' ', lines: before.slice(0, head) }];
  for (const [mark, line] of align(middle(before), middle(after))) {
    if (runs.at(-1).mark !== mark) runs.push({ mark, lines: [] });
    runs.at(-1).lines.push(line);
  }
  runs.push({ mark: ' ', lines: before.slice(before.length - tail) });
  return runs.filter(({ lines }) => lines.length > 0);
}

// showRuns returns the elements of a difference. It folds long unchanged runs.
export function showRuns(runs) {
  return runs.flatMap(({ mark, lines }) => {
    const block = (part) => h({ '-': 'del', '+': 'ins', ' ': 'span' }[mark], null, part.map((line) => `${mark} ${line}`).join('\n'));
    if (mark !== ' ' || lines.length <= 3 * context) return [block(lines)];
    const fold = h('span', { class: 'omitted muted' }, `${number(lines.length - 2 * context)} unchanged lines`);
    return [block(lines.slice(0, context)), fold, block(lines.slice(-context))];
  });
}
