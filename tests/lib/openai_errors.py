"""Prints what OpenAI's client makes of the responses that the ingress proxy writes itself: openai_errors.py URL."""
import sys

import openai

client = openai.OpenAI(base_url=sys.argv[1], max_retries=0)
print(*(model.id for model in client.models.list()))
print(client.models.retrieve("chat").id)
for call in (lambda: client.chat.completions.create(model="absent", messages=[]),
             lambda: client.audio.transcriptions.create(model="absent", file=bytes(1 << 20)),
             lambda: client.post("/completions", body={"prompt": "Hello"}, cast_to=object),
             lambda: client.with_options(api_key="wrong").models.list()):
    try:
        call()
    except openai.APIStatusError as error:
        print(type(error).__name__, error.code)
