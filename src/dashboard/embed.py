"""Writes the dashboard's files as gzip-compressed C arrays: embed.py OUTPUT.c FILE..."""
import gzip
import os
import sys

TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8"}

output, *names = sys.argv[1:]
entries = []
with open(output, "w", encoding="ascii") as out:
    out.write('#include "dashboard/files.h"\n\n')
    for number, name in enumerate(names):
        with open(name, "rb") as file:
            packed = gzip.compress(file.read(), 9, mtime=0)
        out.write(f"static const unsigned char file_{number}[] = {{\n")
        for start in range(0, len(packed), 32):
            out.write(",".join(str(byte) for byte in packed[start : start + 32]) + ",\n")
        out.write("};\n")
        base = os.path.basename(name)
        entries.append(f'    {{"{base}", "{TYPES[os.path.splitext(base)[1]]}", file_{number}, {len(packed)}}},\n')
    out.write("\nconst struct dashboard_file dashboard_files[] = {\n" + "".join(entries) + "    {0, 0, 0, 0},\n};\n")
