# what jq, jsonnet and cat *.json make
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"one"}}
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"two"}}{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"three"}}
	{
		"apiVersion": "v1",
		"kind": "Namespace",
		"metadata": {"name": "tabs", "annotations": {"a": "}{ \" \ud83d\ude00"}}
	}
---
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"after-marker"}}
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"again"}}
--- 
# yaml
apiVersion: v1
kind: Namespace
metadata:
  name: yaml
  annotations:
    text: |
      {"a": 1}
      {"b": 2}
---
{"apiVersion":"v1","kind":"List","items":[{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"in-list"}},{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"in-list-2"}}]}
{"apiVersion":"v1","kind":"List","items":[]}
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"last"}}
﻿apiVersion: v1
kind: Namespace
metadata: {name: after-mark}
