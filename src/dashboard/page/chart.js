import uPlot from 'uplot';
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { bytes, cores } from './model.js';
import { Empty, Panel, html } from './components.js';
import { recall, total, useOf } from './usage.js';

const WINDOW_S = 300; // at least
const HEIGHT_PX = 150;
const dark = matchMedia('(prefers-color-scheme: dark)');
const scheme = signal(dark.matches);
dark.addEventListener('change', () => { scheme.value = dark.matches; });

const clock = (seconds) => new Date(seconds * 1000).toTimeString().slice(0, 5);

// Powers of two, for bytes.
const BINARY = Array.from({ length: 50 }, (_, at) => 2 ** at);

function options(box, show) {
  const style = getComputedStyle(box);
  const color = style.getPropertyValue('--accent');
  const grid = { stroke: style.getPropertyValue('--line'), width: 1 };
  const axis = { stroke: style.getPropertyValue('--soft'), grid, ticks: { show: false } };
  return {
    width: box.clientWidth, height: HEIGHT_PX, legend: { show: false }, cursor: { y: false },
    scales: { x: { range: ({ data: [times] }) => [Math.min(times[0] ?? Infinity, (times.at(-1) ?? Date.now() / 1000) - WINDOW_S), times.at(-1) ?? Date.now() / 1000] },
      y: { range: (_, low, high) => [0, Math.max(high * 1.1, 0.01)] } },
    axes: [{ ...axis, size: 26, values: (_, ticks) => ticks.map(clock) }, { ...axis, size: 76, space: 36, ...(show === bytes ? { incrs: BINARY } : {}), values: (_, ticks) => ticks.map(show) }],
    series: [{}, { stroke: color, width: 2, fill: `${color}22`, points: { show: ({ data: [times] }) => times.length < 2 } }],
  };
}

// One line over time. `points`: [seconds, value].
function Chart({ title, points, show }) {
  const box = useRef(null);
  const plot = useRef(null);
  const data = [points.map(([time]) => time), points.map(([, value]) => value)];
  useEffect(() => {
    plot.current = new uPlot(options(box.current, show), data, box.current);
    const resize = new ResizeObserver(() => plot.current.setSize({ width: box.current.clientWidth, height: HEIGHT_PX }));
    resize.observe(box.current);
    return () => { resize.disconnect(); plot.current.destroy(); };
  }, [scheme.value]);
  useEffect(() => { plot.current.setData(data); }, [points.length, points.at(-1)?.[0]]);
  const last = points.at(-1);
  return html`<figure class="chart"><figcaption>${title} <b>${last ? show(last[1]) : ''}</b></figcaption><div ref=${box} aria-hidden="true"></div></figure>`;
}

// What pods or machines use, together. Of more than `RECALLED` pods the past is not asked for: each would be a request.
const RECALLED = 10;
export function Use({ kind, objects, children }) {
  const measured = objects.filter((object) => useOf(kind, object).length > 0);
  const names = measured.length > RECALLED ? '' : measured.map(({ metadata }) => metadata.name).sort().join();
  useEffect(() => { if (names) for (const object of measured) recall(kind, object).catch(() => {}); }, [names]);
  const rings = measured.map((object) => useOf(kind, object));
  if (rings.length === 0) return html`<${Panel} title="Use"><${Empty}>Nothing was measured yet. It is every 15 seconds, while something runs.<//><//>`;
  return html`<${Panel} title="Use"><div class="charts">
    <${Chart} title="Processor cores" points=${total(rings, 1)} show=${cores} />
    <${Chart} title="Memory" points=${total(rings, 2)} show=${bytes} />${children}</div><//>`;
}

// What comes to Services by Ingresses.
export function Requests({ services }) {
  const rings = services.map((service) => useOf('services', service)).filter((ring) => ring.length > 0);
  return rings.length === 0 ? '' : html`<${Chart} title="Requests a second" points=${total(rings, 1)} show=${cores} />
    ${rings.length === 1 ? html`<${Chart} title="Milliseconds until answered" points=${total(rings, 2)} show=${cores} />` : ''}`;
}
