// Uses both models of tests/release/model-endpoint with OpenAI's client for Node.
import assert from 'node:assert/strict';
import OpenAI from 'openai';

const client = new OpenAI({ baseURL: 'http://llm.example/v1', apiKey: process.env.API_KEY, maxRetries: 0 });
const prompt = { messages: [{ role: 'user', content: 'Hello' }], max_tokens: 4 };

assert.deepEqual((await client.models.list()).data.map(({ id }) => id), ['llama', 'open']);
for (const [model, text] of [['llama', 'llll'], ['open', 'oooo']]) {
  assert.equal((await client.chat.completions.create({ model, ...prompt })).choices[0].message.content, text);
  const chunks = await Array.fromAsync(await client.chat.completions.create({ model, stream: true, ...prompt }));
  assert.equal(chunks.map(({ choices }) => choices[0]?.delta.content ?? '').join(''), text);
}
await assert.rejects(client.withOptions({ apiKey: 'wrong' }).models.list(), OpenAI.AuthenticationError);
