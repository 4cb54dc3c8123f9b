// Every button runs a shoal command, and the page displays that command and its output.
import { signal } from '@preact/signals';
import { html } from './components.js';

const lastCommand = signal(null); // { text, output, code }

// Runs a command without displaying it. Resolves to { code, output }.
export async function execute(args, input = '') {
  const response = await fetch('/run', { method: 'POST', body: JSON.stringify({ command: args, input }) });
  return response.ok ? response.json() : { code: 1, output: await response.text() };
}

// Runs a command and displays it with its output.
export async function run(args, input) {
  const command = { text: `shoal ${args.join(' ')}`, output: '', code: null };
  lastCommand.value = command;
  const result = await execute(args, input);
  lastCommand.value = { ...command, ...result };
  return result;
}

// Passes a command's output to `onOutput` as it arrives, until the AbortSignal `abort` fires.
export async function stream(args, abort, onOutput) {
  const response = await fetch('/run', { method: 'POST', signal: abort, body: JSON.stringify({ command: args, stream: true }) });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    onOutput(value);
  }
}

// `args` is the command's arguments, or a function that returns them on click. `confirmation` is an optional prompt.
export function Button({ args, confirmation, label, children }) {
  const click = () => { if (!confirmation || confirm(confirmation)) run(typeof args === 'function' ? args() : args); };
  return html`<button type="button" aria-label=${label}
    title=${typeof args === 'function' ? '' : `shoal ${args.join(' ')}`} onClick=${click}>${children}</button>`;
}

export function CommandOutput() {
  const command = lastCommand.value;
  if (!command) return '';
  const tone = command.code === null ? 'warn' : command.code === 0 ? 'good' : 'bad';
  return html`<aside class="output" role="status">
    <header><code>${command.text}</code><span class=${`status ${tone}`}>${command.code === null ? 'Running' : command.code === 0 ? 'Succeeded' : 'Failed'}</span>
      <button type="button" aria-label="Close" onClick=${() => { lastCommand.value = null; }}>×</button></header>
    ${command.output ? html`<pre>${command.output}</pre>` : ''}</aside>`;
}
