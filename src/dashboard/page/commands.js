// Buttons do what shoal's commands do, and show which.
import { signal } from '@preact/signals';
import { html } from './components.js';

export const shown = signal(null); // { text, output, code }

// Runs a command that changes nothing: { code, output }.
export async function ask(words, input = '') {
  const answer = await fetch('/run', { method: 'POST', body: JSON.stringify({ command: words, input }) });
  return answer.ok ? answer.json() : { code: 1, output: await answer.text() };
}

export async function run(words, input) {
  const command = { text: `shoal ${words.join(' ')}`, output: '', code: null };
  shown.value = command;
  const result = await ask(words, input);
  shown.value = { ...command, ...result };
  return result;
}

// Lines as they come, until `signal` aborts.
export async function stream(words, abort, onText) {
  const answer = await fetch('/run', { method: 'POST', signal: abort, body: JSON.stringify({ command: words, stream: true }) });
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    onText(value);
  }
}

// `words`: of the command, or what makes them when somebody clicks. `ask`: a question before.
export function Button({ words, ask, label, main, children }) {
  const click = () => { if (!ask || confirm(ask)) run(typeof words === 'function' ? words() : words); };
  return html`<button type="button" class=${main ? 'main' : ''} aria-label=${label}
    title=${typeof words === 'function' ? '' : `shoal ${words.join(' ')}`} onClick=${click}>${children}</button>`;
}

export function Output() {
  const command = shown.value;
  if (!command) return '';
  const tone = command.code === null ? 'warn' : command.code === 0 ? 'good' : 'bad';
  return html`<aside class="output" role="status">
    <header><code>${command.text}</code><span class=${`mark ${tone}`}>${command.code === null ? 'running' : command.code === 0 ? 'done' : 'failed'}</span>
      <button type="button" aria-label="Close" onClick=${() => { shown.value = null; }}>×</button></header>
    ${command.output ? html`<pre>${command.output}</pre>` : ''}</aside>`;
}
