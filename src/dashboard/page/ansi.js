// Interprets the colors and cursor movements in one line of a log. The text is hostile: it cannot reach another line, create a
// link or take the color of its background, and only numbers from it get into a style.

const SPANS_MAX = 100; // The rest of a line has no style.
const JUMP_COLUMNS_MAX = 200;
const CONTROL = /[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]/; // Includes the characters that reorder text.
// A control sequence, a command such as a link or a title, another escape sequence, or one character.
const TOKEN = /\x1b\[([0-?]*)[ -/]*([@-~]|$)|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|\x1b[ -/]*[0-~]|[^]/gu;

const NAMED = ['muted', 'bad', 'good', 'warn', 'blue', 'magenta', 'accent', 'text'];
const rgb = (red = 0, green = 0, blue = 0) => `color-mix(in srgb, rgb(${red} ${green} ${blue}) 60%, var(--text))`;
function indexed(index = 0) {
  if (index < 16) return `var(--${NAMED[index % 8]})`;
  return rgb(...[36, 6, 1].map((unit) => (index < 232 ? 51 * (Math.floor((index - 16) / unit) % 6) : 10 * (index - 231))));
}

const ATTRIBUTES = { 1: { fontWeight: 'bold' }, 2: { opacity: 0.75 }, 3: { fontStyle: 'italic' }, 4: { textDecoration: 'underline' },
  22: { fontWeight: '', opacity: '' }, 23: { fontStyle: '' }, 24: { textDecoration: '' }, 39: { color: '' }, 49: { background: '' } };

// Applies a Select Graphic Rendition sequence. A style is an object of CSS properties, or undefined for plain text.
function restyled(before, parameters) {
  const codes = parameters.replaceAll(':2::', ':2:').split(/[;:]/, 32).map((code) => Math.min(255, Number(code)));
  let style = { ...before };
  while (codes.length > 0) {
    const code = codes.shift(), tens = Math.floor(code / 10);
    const color = code === 38 || code === 48 || code === 58 ? (codes.shift() === 5 ? indexed(codes.shift()) : rgb(...codes.splice(0, 3))) : code % 10 < 8 && indexed(code % 10);
    if (code === 0) style = {};
    else if (color && (tens === 3 || tens === 9)) style.color = color;
    else if (color && (tens === 4 || tens === 10)) style.background = `color-mix(in srgb, ${color} 20%, transparent)`;
    else Object.assign(style, ATTRIBUTES[code]);
  }
  return Object.values(style).some(Boolean) ? style : undefined;
}

function spansOf(cells) {
  const spans = [];
  for (const cell of cells) {
    const text = cell?.text ?? ' ', style = spans.length < SPANS_MAX ? cell?.style : undefined;
    if (spans.length > 0 && spans.at(-1).style === style) spans.at(-1).text += text;
    else spans.push({ text, style });
  }
  return spans;
}

// Returns what a terminal would show as `spans` of { text, style }, and the `style` in which the next line starts.
export function interpret(raw, style) {
  if (!CONTROL.test(raw)) return { spans: [{ text: raw, style }], style };
  const cells = [];
  let column = 0;
  for (const [text, parameters, command] of raw.matchAll(TOKEN)) {
    const count = Math.min(JUMP_COLUMNS_MAX, parseInt(parameters, 10) || 0);
    if (!CONTROL.test(text)) cells[column++] = { text, style };
    else if (text === '\r' || command === 'G') column = Math.max(0, count - 1);
    else if (text === '\b' || command === 'D') column = Math.max(0, column - (count || 1));
    else if (command === 'K') cells.length = count ? 0 : Math.min(column, cells.length);
    else if (command === 'm' && /^[\d;:]*$/.test(parameters)) style = restyled(style, parameters);
  }
  return { spans: spansOf(cells), style };
}
