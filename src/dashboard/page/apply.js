import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { execute, run } from './commands.js';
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
  type: LoadBalancer       # Every node listens on this port.
  selector: {app: hello}
  ports:
  - port: 80
`;

// Files can be droppedFiles on any page.
const droppedFiles = signal(null);
addEventListener('dragover', (event) => event.preventDefault());
addEventListener('drop', (event) => {
  event.preventDefault();
  droppedFiles.value = event.dataTransfer.files;
  location.hash = '#/apply';
});

const diffClass = (line) => (line[0] === '+' ? 'added' : line[0] === '-' ? 'removed' : '');

// Shows which pods would start and stop on which nodes, and a diff of the objects.
function Plan({ plan, diff }) {
  if (plan.code !== 0 || diff.code > 1) return html`<pre class="error">${plan.code !== 0 ? plan.output : diff.output}</pre>`;
  return html`<pre class="plan">${plan.output}</pre>
    ${diff.output ? html`<details open><summary>Diff</summary><pre class="diff">${diff.output.split('\n').map((line) =>
      html`<span class=${diffClass(line)}>${line + '\n'}</span>`)}</pre></details>` : ''}`;
}

// Previews the changes that a manifest would make, and then applies it.
export function Apply() {
  const [text, setText] = useState('');
  const [preview, setPreview] = useState(null);
  const loadPreview = async (input) => {
    setText(input);
    setPreview(null);
    if (!input.trim()) return;
    const [plan, diff] = await Promise.all([execute(['plan', '-f', '-'], input), execute(['diff', '-f', '-'], input)]);
    setPreview({ plan, diff, input });
  };
  const readFiles = async (files) => loadPreview((await Promise.all([...files].map((file) => file.text()))).join('\n---\n'));
  useEffect(() => {
    if (droppedFiles.value?.length) readFiles(droppedFiles.value);
    droppedFiles.value = null;
  }, [droppedFiles.value]);
  return html`<${Panel} title="Apply a manifest" description="Create or update objects from Kubernetes YAML. You can preview the changes before you apply them."
      actions=${html`<button type="button" onClick=${() => loadPreview(EXAMPLE)}>Load example</button>
        <label class="button">Choose files<input type="file" multiple accept=".yaml,.yml,.json" onChange=${(event) => readFiles(event.target.files)} /></label>`}>
    <textarea class="manifest" aria-label="Manifest" placeholder="Paste YAML or drop files here." value=${text} spellcheck=${false}
      onInput=${(event) => { setText(event.target.value); setPreview(null); }}></textarea>
    <div class="actions"><button type="button" disabled=${!text.trim()} onClick=${() => loadPreview(text)}>Preview changes</button>
      <button type="button" class="primary" disabled=${preview?.plan.code !== 0} onClick=${() => run(['apply', '-f', '-'], preview.input)}>Apply</button></div>
    ${preview ? html`<${Plan} ...${preview} />` : ''}<//>`;
}
