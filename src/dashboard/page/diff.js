// A pure function that compares two texts by line.

const CELLS_MAX = 4e6; // Above this, a changed region is shown as removed and added in full.
const CONTEXT_LINES = 3;

const marked = (mark, lines) => lines.map((text) => ({ mark, text }));

// Finds a longest common subsequence by dynamic programming.
function align(a, b) {
  if (a.length * b.length > CELLS_MAX) return [...marked('-', a), ...marked('+', b)];
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--) common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
  const lines = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const mark = a[i] === b[j] ? ' ' : j === b.length || (i < a.length && common[i + 1][j] >= common[i][j + 1]) ? '-' : '+';
    lines.push({ mark, text: mark === '+' ? b[j] : a[i] });
    i += mark !== '+';
    j += mark !== '-';
  }
  return lines;
}

// Returns the changed lines and their context as { mark, text }. The mark is '+', '-', ' ', or '…' for omitted lines.
export function diff(before, after) {
  const [a, b] = [before, after].map((text) => (text ? text.replace(/\n$/, '').split('\n') : []));
  const shorter = Math.min(a.length, b.length);
  let head = 0, tail = 0;
  while (head < shorter && a[head] === b[head]) head++;
  while (tail < shorter - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const lines = [...marked(' ', a.slice(0, head)), ...align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)), ...marked(' ', a.slice(a.length - tail))];
  const isShown = (index) => lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1).some(({ mark }) => mark !== ' ');
  return lines.flatMap((line, index) => (isShown(index) ? [line] : index === 0 || isShown(index - 1) ? [{ mark: '…', text: '' }] : []));
}
