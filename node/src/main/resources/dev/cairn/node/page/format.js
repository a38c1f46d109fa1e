// Numbers, times and lists for people.

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  let u = 0;
  while (n >= 1024 && u < units.length - 1) { n /= 1024; u++; }
  return (n >= 100 || Number.isInteger(+n) ? Math.round(n) : n.toFixed(1)) + ' ' + units[u];
}

/** @param {number} n */
export function count(n) { return Math.round(n).toLocaleString('en').replace(/,/g, '\u202f'); }

/**
 * @param {number} n
 * @param {string} noun
 */
export function counted(n, noun) { return count(n) + ' ' + noun + (n === 1 ? '' : 's'); }

/** @param {number} s seconds */
export function age(s) {
  return s >= 86400 ? Math.floor(s / 86400) + ' d ' + Math.floor(s % 86400 / 3600) + ' h' : s >= 3600 ? Math.floor(s / 3600) + ' h '
      + Math.floor(s % 3600 / 60) + ' min' : s >= 60 ? Math.floor(s / 60) + ' min' : s + ' s';
}

/** @param {number} ms */
export function seconds(ms) { return age(Math.floor(ms / 1000)); }

/** @param {string[]} names */
export function few(names) { return names.length <= 5 ? names.join(', ') : `${names.slice(0, 4).join(', ')} and ${names.length - 4} more`; }
