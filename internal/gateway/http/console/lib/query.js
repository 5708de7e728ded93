// A page keeps its search in the query of its address, so that the search can be linked and survives a reload.

export const pagePath = () => location.hash.split('?')[0];
export const pageQuery = () => location.hash.slice(pagePath().length);

export const recall = (key) => new URLSearchParams(pageQuery()).get(key) ?? '';

// remember sets parameters, and removes the empty ones. It adds nothing to the browser's history.
export function remember(values) {
  const query = new URLSearchParams(pageQuery());
  for (const [key, value] of Object.entries(values)) {
    if (value) query.set(key, value);
    else query.delete(key);
  }
  const hash = `${pagePath() || '#/'}${query.size > 0 ? `?${query}` : ''}`;
  if (hash !== location.hash) history.replaceState(null, '', hash);
}
