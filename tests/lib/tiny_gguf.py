#!/usr/bin/env python3
"""Writes a Llama model with one layer and a vocabulary of bytes to standard output, in the GGUF format (version 3).

    tiny_gguf.py [LETTER]

The model repeats LETTER. Without one, every token is equally likely. The token of byte N has the ID N + 3.
"""

import math
import struct
import sys

WIDTH = 32
UINT32, INT32, FLOAT32, STRING, ARRAY = 4, 5, 6, 8, 9
TOKEN_UNKNOWN, TOKEN_CONTROL, TOKEN_BYTE = 2, 3, 6
ALIGNMENT_BYTES = 32


def encode(kind, value):
    if kind == STRING:
        return struct.pack("<Q", len(value)) + value.encode("ascii")
    return struct.pack({UINT32: "<I", INT32: "<i", FLOAT32: "<f"}[kind], value)


def setting(key, kind, value):
    if isinstance(value, list):
        return encode(STRING, key) + struct.pack("<IIQ", ARRAY, kind, len(value)) + b"".join(encode(kind, v) for v in value)
    return encode(STRING, key) + struct.pack("<I", kind) + encode(kind, value)


tokens = ["<unk>", "<s>", "</s>"] + [f"<0x{byte:02X}>" for byte in range(256)]
settings = [
    setting("general.architecture", STRING, "llama"),
    setting("llama.context_length", UINT32, 1 << 18),
    setting("llama.embedding_length", UINT32, WIDTH),
    setting("llama.feed_forward_length", UINT32, WIDTH),
    setting("llama.block_count", UINT32, 1),
    setting("llama.attention.head_count", UINT32, 1),
    setting("llama.attention.layer_norm_rms_epsilon", FLOAT32, 1e-5),
    setting("tokenizer.ggml.model", STRING, "llama"),
    setting("tokenizer.ggml.tokens", STRING, tokens),
    setting("tokenizer.ggml.scores", FLOAT32, [0.0] * len(tokens)),
    setting("tokenizer.ggml.token_type", INT32, [TOKEN_UNKNOWN] + [TOKEN_CONTROL] * 2 + [TOKEN_BYTE] * 256),
]
shapes = {name: (WIDTH, len(tokens)) for name in ("token_embd", "output")}
shapes |= {name: (WIDTH,) for name in ("output_norm", "blk.0.attn_norm", "blk.0.ffn_norm")}
shapes |= {f"blk.0.{name}": (WIDTH, WIDTH) for name in "attn_q attn_k attn_v attn_output ffn_gate ffn_up ffn_down".split()}
# The numbers of zeros and ones with which a tensor begins. The rest is zero.
weights = {"token_embd": (0, WIDTH * len(tokens)), "output_norm": (0, WIDTH)}
if sys.argv[1:]:
    weights["output"] = (WIDTH * (ord(sys.argv[1]) + 3), WIDTH)

header = b"GGUF" + struct.pack("<IQQ", 3, len(shapes), len(settings)) + b"".join(settings)
data = b""
for name, shape in shapes.items():
    zeros, ones = weights.get(name, (0, 0))
    # The element type 0 is a 32-bit float.
    header += encode(STRING, name + ".weight") + struct.pack(f"<I{len(shape)}QIQ", len(shape), *shape, 0, len(data))
    data += (encode(FLOAT32, 0) * zeros + encode(FLOAT32, 1) * ones).ljust(4 * math.prod(shape), b"\0")
sys.stdout.buffer.write(header + bytes(-len(header) % ALIGNMENT_BYTES) + data)
