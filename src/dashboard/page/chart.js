import uPlot from 'uplot';
import { signal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { Bar, Panel } from './components.js';
import { html, known, orElse, unavailable } from './known.js';
import { bytes, cores } from './model.js';
import { NOT_SAMPLED, historyOf, latestOf, samplesOf, total } from './usage.js';

const WINDOW_S = 300; // The minimum time range of a chart.
const HEIGHT_PX = 150;
const dark = matchMedia('(prefers-color-scheme: dark)');
const scheme = signal(dark.matches);
dark.addEventListener('change', () => { scheme.value = dark.matches; });

const formatTime = (seconds) => new Date(seconds * 1000).toTimeString().slice(0, 5);

// Axis increments for bytes: powers of two.
const BYTE_INCREMENTS = Array.from({ length: 50 }, (_, index) => 2 ** index);

function options(container, format) {
  const style = getComputedStyle(container);
  const color = style.getPropertyValue('--accent');
  const grid = { stroke: style.getPropertyValue('--border'), width: 1 };
  const axis = { stroke: style.getPropertyValue('--muted'), grid, ticks: { show: false } };
  return {
    width: container.clientWidth, height: HEIGHT_PX, legend: { show: false }, cursor: { y: false },
    scales: { x: { range: ({ data: [times] }) => [Math.min(times[0] ?? Infinity, (times.at(-1) ?? Date.now() / 1000) - WINDOW_S), times.at(-1) ?? Date.now() / 1000] },
      y: { range: (_, low, high) => [0, Math.max(high * 1.1, 0.01)] } },
    axes: [{ ...axis, size: 26, values: (_, ticks) => ticks.map(formatTime) }, { ...axis, size: 76, space: 36, ...(format === bytes ? { incrs: BYTE_INCREMENTS } : {}), values: (_, ticks) => ticks.map(format) }],
    series: [{}, { stroke: color, width: 2, fill: `${color}22`, points: { show: ({ data: [times] }) => times.length < 2 } }],
  };
}

// A time series. `points` is an array of [seconds, value].
export function Chart({ title, points, format }) {
  const container = useRef(null);
  const plot = useRef(null);
  const data = [points.map(([time]) => time), points.map(([, value]) => value)];
  useEffect(() => {
    plot.current = new uPlot(options(container.current, format), data, container.current);
    // The observer can fire after the chart was removed, when `container` is already empty.
    const resize = new ResizeObserver(([{ target }]) => plot.current.setSize({ width: target.clientWidth, height: HEIGHT_PX }));
    resize.observe(container.current);
    return () => { resize.disconnect(); plot.current.destroy(); };
  }, [scheme.value]);
  useEffect(() => { plot.current.setData(data); }, [points.length, points.at(-1)?.[0]]);
  const last = points.at(-1);
  return html`<figure class="chart"><figcaption>${title} <b>${last ? format(last[1]) : ''}</b></figcaption><div ref=${container} aria-hidden="true"></div></figure>`;
}

// Charts the total usage of the pods or nodes that `read` returns. History takes one request per object, so it is loaded only for a few.
const HISTORY_OBJECTS_MAX = 10;
export const Usage = ({ read }) => html`<${Panel} title="Usage"><div class="charts">${known(() => {
  const measured = read().filter((object) => samplesOf(object).length > 0);
  if (measured.length === 0) unavailable(NOT_SAMPLED);
  const series = measured.map(measured.length > HISTORY_OBJECTS_MAX ? samplesOf : historyOf);
  return html`<${Chart} title="CPU (cores)" points=${total(series, 1)} format=${cores} /><${Chart} title="Memory" points=${total(series, 2)} format=${bytes} />`;
})}</div><//>`;

// Shows the current usage of each GPU of a pod or node, if it has any.
export function Gpus({ object }) {
  const gpus = orElse(() => latestOf(object)[3], []);
  const meter = (used, capacity) => () => (used === undefined || capacity === undefined ? unavailable('nvidia-smi does not report this.') : { used, capacity });
  return gpus.length > 0 && html`<${Panel} title="GPUs" description="The bars describe whole cards, even if pods share them.">${gpus.map((gpu) => html`
    <${Bar} name=${`${gpu.model} at ${gpu.id}`} format=${(percent) => `${percent}%`} read=${meter(gpu.utilizationPercent, 100)} />
    <${Bar} name="GPU memory" format=${bytes} read=${meter(gpu.memoryUsedBytes, gpu.memoryTotalBytes)} />`)}<//>`;
}
