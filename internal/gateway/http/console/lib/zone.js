// Times in the selected time zone, which is the browser's or UTC.

const local = new Intl.DateTimeFormat().resolvedOptions().timeZone;

export const zones = [...new Set([local, 'UTC'])];
export const zone = () => (localStorage.getItem('whippet-zone') === 'UTC' ? 'UTC' : local);
export const selectZone = (selected) => localStorage.setItem('whippet-zone', selected);

// timestamp formats microseconds since the epoch, to the millisecond.
export function timestamp(us) {
  const time = new Date(us / 1000);
  const shifted = new Date(time.getTime() - (zone() === 'UTC' ? 0 : time.getTimezoneOffset() * 60000));
  return Number.isNaN(shifted.getTime()) ? String(us) : shifted.toISOString().replace('T', ' ').replace('Z', '');
}

export const timeOfDay = (ms) => timestamp(ms * 1000).slice(11, 19);

// parseTime converts the value of a datetime-local input to microseconds since the epoch.
export function parseTime(input) {
  if (!input) throw new Error('Enter a date and time');
  return Math.max(0, new Date(zone() === 'UTC' ? `${input}Z` : input).getTime() * 1000);
}
