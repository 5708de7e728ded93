// Numbers, sizes and times as people read them. Sizes are in bytes, times in microseconds.

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

export const number = (n) => whole.format(n);

// rate is a number a second.
export function rate(n) {
  if (n >= 10000) return short.format(n);
  return n > 0 && n < 10 ? n.toFixed(1) : whole.format(Math.round(n));
}

export function bytes(n) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  let unit = 0;
  for (; n >= 999.5 && unit < units.length - 1; unit++) n /= 1000;
  return `${unit === 0 || n >= 99.5 ? Math.round(n) : n.toPrecision(2)} ${units[unit]}`;
}

export function duration(us) {
  const units = [[1000, 'µs'], [1000, 'ms'], [60, 's'], [60, 'min'], [24, 'h']];
  for (const [next, unit] of units) {
    if (us < next * 0.9995) return `${us < 10 && unit !== 'µs' && us % 1 !== 0 ? us.toFixed(1) : Math.round(us)} ${unit}`;
    us /= next;
  }
  return `${Math.round(us)} d`;
}

export const plural = (n, one, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;

// known formats a value, or returns null if it is unknown.
export const known = (n, format = number) => (n === null || n === undefined ? null : format(n));

// measuredRate formats a rate, which is undefined until the second poll.
export const measuredRate = (n, format = rate) => (n === undefined ? '…' : known(n, format));

// sum is null if any term is unknown.
export const sum = (terms) => (terms.includes(null) ? null : terms.reduce((total, n) => total + n, 0));

// exactly writes n in the largest unit that divides it, in a form that the server parses.
function exactly(n, units) {
  const [size, unit] = units.find(([factor]) => n % factor === 0);
  return `${n / size}${unit}`;
}

const noLimit = 2 ** 63; // the server sends 2^64-1

export const exactDuration = (us) => (us >= noLimit ? 'never'
  : exactly(us, [[86400e6, 'd'], [3600e6, 'h'], [60e6, 'm'], [1e6, 's'], [1e3, 'ms'], [1, 'us']]));

export const exactSize = (n) => (n >= noLimit ? 'unlimited'
  : exactly(n, [[1e12, ' TB'], [2 ** 30, ' GiB'], [1e9, ' GB'], [2 ** 20, ' MiB'], [1e6, ' MB'], [1024, ' KiB'], [1, ' B']]));

// ranges abbreviates ascending numbers: 0–3, 7.
export function ranges(numbers) {
  const runs = [];
  for (const n of numbers) {
    if (runs.at(-1)?.[1] === n - 1) runs.at(-1)[1] = n;
    else runs.push([n, n]);
  }
  return runs.map(([first, last]) => (first === last ? first : `${first}${last - first > 1 ? '–' : ', '}${last}`)).join(', ');
}
