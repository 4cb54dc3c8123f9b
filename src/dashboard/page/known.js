// How the page avoids made-up values. A function that reads from the cluster returns real data or throws an `Unknown`; there is
// no default. Every component that `html` creates catches it and renders a placeholder instead of itself. To keep a placeholder
// small, read in a small component or in `Known`. Call hooks before reading.
import { h } from 'preact';
import htm from 'htm';

export class Unknown {
  // `reason` is 'loading', 'forbidden' or 'unavailable'.
  constructor(reason, message) { Object.assign(this, { reason, message }); }
}
export const LOADING = new Unknown('loading', 'Loading…');
export const unavailable = (message) => { throw new Unknown('unavailable', message); };

// Returns `fallback` if the value is unknown. Use it only to omit something optional, never to display a value.
export function orElse(read, fallback) {
  try {
    return read();
  } catch (error) {
    if (error instanceof Unknown) return fallback;
    throw error;
  }
}

// Calls every function, so that their requests start together, and returns their results.
export function together(...reads) {
  for (const read of reads) orElse(read);
  return reads.map((read) => read());
}

function placeholder(error) {
  if (!(error instanceof Unknown)) console.error(error);
  const { reason, message } = error instanceof Unknown ? error : new Unknown('unavailable', `Cannot be displayed: ${error.message}`);
  return h('span', { class: `unknown ${reason}`, title: message }, h('span', null, message));
}

const guards = new WeakMap();
function guarded(component) {
  if (!guards.has(component))
    guards.set(component, (props) => {
      try {
        return component(props);
      } catch (error) {
        return placeholder(error);
      }
    });
  return guards.get(component);
}

export const html = htm.bind((type, ...rest) => h(typeof type === 'function' ? guarded(type) : type, ...rest));

const Known = ({ read }) => read();
// Renders the result of `read`, or a placeholder.
export const known = (read) => html`<${Known} read=${read} />`;
