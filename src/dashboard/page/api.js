// Requests to the API. The session token is a bearer token in local storage, which belongs to this origin alone. It is not a
// cookie: browsers send cookies to every port of a host, and with requests that other sites start.
import { signal } from '@preact/signals';

export const SESSION_PATH = '/shoal/v1/session';
const STORAGE_KEY = 'session';
const NOTICE_KEY = 'notice';

export const token = signal(localStorage.getItem(STORAGE_KEY));
// Why the login page is shown, if the previous session ended.
export const loginNotice = signal(sessionStorage.getItem(NOTICE_KEY));
sessionStorage.removeItem(NOTICE_KEY);

// Reloads the page, so that nothing of the user's data stays in memory.
function forget(notice) {
  if (localStorage.getItem(STORAGE_KEY) === token.peek()) localStorage.removeItem(STORAGE_KEY);
  sessionStorage.setItem(NOTICE_KEY, notice);
  location.reload();
}
addEventListener('storage', ({ key }) => { if (key === STORAGE_KEY) location.reload(); }); // Another tab has logged in or out.

// Returns the Response if it is successful. Otherwise throws an Error with the HTTP `status` and `causes`. A string `body` is sent unchanged.
export async function send(path, { method = 'GET', body, type = 'application/json', accept = 'application/json', signal: abort, bearer } = {}) {
  const response = await fetch(path, { method, signal: abort, cache: 'no-store', credentials: 'omit', redirect: 'error',
    body: typeof body === 'object' ? JSON.stringify(body) : body,
    headers: { Authorization: `Bearer ${bearer ?? token.peek()}`, Accept: accept, ...(body === undefined ? {} : { 'Content-Type': type }) } });
  if (response.ok) return response;
  if (response.status === 401 && bearer === undefined) forget('Your session has ended. Log in again.');
  const { message = `the request failed with status ${response.status}`, details } = await response.json().catch(() => ({}));
  throw Object.assign(new Error(message), { status: response.status, causes: details?.causes ?? [] });
}

export const request = async (path, options) => (await send(path, options)).json();
// A handler for `catch` that returns `value` for status 404.
export const ifNotFound = (value) => (error) => { if (error.status === 404) return value; throw error; };

// Returns a response's Warning headers as { code, text }. Only a warning about harm has a `code`, and deserves a question.
export const warningsOf = (response) => [...(response.headers.get('Warning') ?? '').matchAll(/299 - "((?:[^"\\]|\\.)*)"/g)]
  .map(([, quoted]) => /^(?:(?<code>SecondWriter|StrandedPod|StrandedByVolume|Lockout): )?(?<text>.*)$/s.exec(quoted.replace(/\\(.)/g, '$1')).groups);
export const harmsOf = (warnings) => warnings.filter(({ code }) => code).map(({ text }) => text);

// Yields the lines of a streaming response in batches.
export async function* linesOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const { value, done } = await reader.read();
    const lines = (rest + (value ?? '')).split('\n');
    rest = done && lines.at(-1) ? '' : lines.pop();
    yield lines;
    if (done) return;
  }
}

// Browsers cannot set headers on a WebSocket, so the token is offered as a subprotocol, as in Kubernetes.
export function openSocket(path, protocol) {
  const encoded = btoa(token.peek()).replace(/=/g, '').replace(/\+/g, '-').replace(/\//g, '_');
  return new WebSocket(`${location.origin.replace(/^http/, 'ws')}${path}`, [`base64url.bearer.authorization.k8s.io.${encoded}`, protocol]);
}

// Exchanges a token or a login link for a session. Resolves to { user, token }.
export const startSession = (bearer) => request(SESSION_PATH, { method: 'POST', bearer });

export function adoptSession(session) {
  localStorage.setItem(STORAGE_KEY, session.token);
  if (token.peek()) location.reload();
  else token.value = session.token;
}

export async function logOut() {
  const failed = await send(SESSION_PATH, { method: 'DELETE' }).then(() => false, ({ status }) => status !== 401);
  forget(failed ? 'This browser is logged out, but the cluster did not confirm the end of the session.' : '');
}

// Waits for `ms`, or until the AbortSignal fires.
export const sleep = (ms, abort) => new Promise((resolve) => {
  if (abort?.aborted) resolve();
  setTimeout(resolve, ms);
  if (abort) abort.onabort = resolve;
});
