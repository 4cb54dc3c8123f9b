"""Uses both models of tests/release/model-endpoint with OpenAI's and Anthropic's clients."""
import os
import unittest

import anthropic
import openai

MODELS = {"llama": "llll", "open": "oooo"}
PROMPT = {"messages": [{"role": "user", "content": "Hello"}], "max_tokens": 4}


class Clients(unittest.TestCase):
    def test_openai(self):
        client = openai.OpenAI(base_url="http://llm.example/v1", api_key=os.environ["API_KEY"], max_retries=0)
        self.assertEqual([model.id for model in client.models.list()], list(MODELS))
        for model, text in MODELS.items():
            self.assertEqual(client.chat.completions.create(model=model, **PROMPT).choices[0].message.content, text)
            chunks = client.chat.completions.create(model=model, stream=True, **PROMPT)
            self.assertEqual("".join(choice.delta.content or "" for chunk in chunks for choice in chunk.choices), text)
            self.assertEqual(client.completions.create(model=model, prompt="a", max_tokens=4).choices[0].text, text)
            self.assertEqual(client.responses.create(model=model, input="a", max_output_tokens=4).output_text, text)
        large = client.chat.completions.create(model="open", extra_body={"padding": "x" * 70_000_000}, **PROMPT)
        self.assertEqual(large.choices[0].message.content, MODELS["open"])
        with self.assertRaises(openai.NotFoundError):
            client.chat.completions.create(model="secret", **PROMPT)
        with self.assertRaises(openai.AuthenticationError):
            client.with_options(api_key="wrong").models.list()

    def test_anthropic(self):
        client = anthropic.Anthropic(base_url="http://llm.example", api_key=os.environ["API_KEY"], max_retries=0)
        for model, text in MODELS.items():
            self.assertEqual(client.messages.create(model=model, **PROMPT).content[0].text, text)
            with client.messages.stream(model=model, **PROMPT) as stream:
                self.assertEqual("".join(stream.text_stream), text)
        with self.assertRaises(anthropic.AuthenticationError):
            client.with_options(api_key="wrong").messages.create(model="llama", **PROMPT)


unittest.main()
