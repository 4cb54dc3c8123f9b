// A terminal in a container, over the WebSocket protocol that kubectl uses (v4.channel.k8s.io). Loaded on demand.
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import { useEffect, useRef } from 'preact/hooks';
import { openSocket } from './api.js';
import { html } from './known.js';
import { resourcePath } from './resources.js';

const STDIN = 0, ERROR = 3, RESIZE = 4;
const SHELL = 'if command -v bash >/dev/null; then exec bash; else exec sh; fi';

function connect({ namespace, name, container }, terminal) {
  const query = new URLSearchParams([['container', container], ['stdin', 'true'], ['stdout', 'true'], ['tty', 'true'], ['command', 'sh'], ['command', '-c'], ['command', SHELL]]);
  const socket = openSocket(`${resourcePath('pods', namespace, name, 'exec')}?${query}`, 'v4.channel.k8s.io');
  const send = (channel, text) => {
    const data = new TextEncoder().encode(text);
    if (socket.readyState === WebSocket.OPEN) socket.send(new Uint8Array([channel, ...data]));
  };
  const resize = () => send(RESIZE, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
  socket.binaryType = 'arraybuffer';
  socket.onopen = resize;
  socket.onmessage = ({ data }) => {
    const message = new Uint8Array(data);
    if (message[0] !== ERROR) terminal.write(message.subarray(1));
    else if (JSON.parse(new TextDecoder().decode(message.subarray(1))).status !== 'Success')
      terminal.write(`\r\n${JSON.parse(new TextDecoder().decode(message.subarray(1))).message}\r\n`);
  };
  socket.onclose = () => terminal.write('\r\n[session closed]\r\n');
  terminal.onData((text) => send(STDIN, text));
  terminal.onResize(resize);
  return socket;
}

export function Shell(target) {
  const element = useRef(null);
  useEffect(() => {
    const terminal = new Terminal({ fontSize: 13, fontFamily: getComputedStyle(element.current).getPropertyValue('--mono'), cursorBlink: true });
    const fit = new FitAddon();
    terminal.loadAddon(fit);
    terminal.open(element.current);
    fit.fit();
    terminal.focus();
    const socket = connect(target, terminal);
    const observer = new ResizeObserver(() => fit.fit());
    observer.observe(element.current);
    return () => { observer.disconnect(); socket.close(); terminal.dispose(); };
  }, []);
  return html`<div class="shell" ref=${element}></div>`;
}
