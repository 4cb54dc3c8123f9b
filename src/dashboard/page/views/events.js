// Recent events.
import { html } from '../known.js';
import { EventList } from '../lists.js';
import { all } from '../store.js';
import { namespaceColumn } from '../table.js';

export const Events = () => html`<${EventList} read=${() => all('events')} columns=${[namespaceColumn()]} />`;
