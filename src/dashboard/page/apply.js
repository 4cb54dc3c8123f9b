import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { ask, run } from './commands.js';
import { Panel, html } from './components.js';

const EXAMPLE = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 3
  selector:
    matchLabels: {app: hello}
  template:
    metadata:
      labels: {app: hello}
    spec:
      containers:
      - name: web
        image: nginx
---
apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  type: LoadBalancer       # every machine answers at this port
  selector: {app: hello}
  ports:
  - port: 80
`;

// Files may be dropped on any page.
const dropped = signal(null);
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  event.preventDefault();
  dropped.value = event.dataTransfer.files;
  location.hash = '#/apply';
});

const toneOf = (line) => (line[0] === '+' ? 'plus' : line[0] === '-' ? 'minus' : '');

// Which pods would start and stop, and where; and the objects line by line.
function Plan({ plan, diff }) {
  if (plan.code !== 0 || diff.code > 1) return html`<pre class="wrong">${plan.code !== 0 ? plan.output : diff.output}</pre>`;
  return html`<pre class="plan">${plan.output}</pre>
    ${diff.output ? html`<details open><summary>Line by line</summary><pre class="diff">${diff.output.split('\n').map((line) =>
      html`<span class=${toneOf(line)}>${line + '\n'}</span>`)}</pre></details>` : ''}`;
}

// A file is shown with what it would change before it does.
export function Apply() {
  const [text, setText] = useState('');
  const [looked, setLooked] = useState(null);
  const look = async (input) => {
    setText(input);
    setLooked(null);
    if (!input.trim()) return;
    const [plan, diff] = await Promise.all([ask(['plan', '-f', '-'], input), ask(['diff', '-f', '-'], input)]);
    setLooked({ plan, diff, input });
  };
  const read = async (files) => look((await Promise.all([...files].map((file) => file.text()))).join('\n---\n'));
  useEffect(() => {
    if (dropped.value?.length) read(dropped.value);
    dropped.value = null;
  }, [dropped.value]);
  return html`<${Panel} title="Apply a file" about="Kubernetes YAML says what is to run. You see what would change before anything does."
      tools=${html`<button type="button" onClick=${() => look(EXAMPLE)}>Take an example</button>
        <label class="button">Choose files<input type="file" multiple accept=".yaml,.yml,.json" onChange=${(event) => read(event.target.files)} /></label>`}>
    <textarea class="manifest" aria-label="Manifest" placeholder="Drop YAML files here, or paste them." value=${text} spellcheck=${false}
      onInput=${(event) => { setText(event.target.value); setLooked(null); }}></textarea>
    <div class="tools"><button type="button" disabled=${!text.trim()} onClick=${() => look(text)}>Show what would change</button>
      <button type="button" class="main" disabled=${looked?.plan.code !== 0} onClick=${() => run(['apply', '-f', '-'], looked.input)}>Apply</button></div>
    ${looked ? html`<${Plan} ...${looked} />` : ''}<//>`;
}
