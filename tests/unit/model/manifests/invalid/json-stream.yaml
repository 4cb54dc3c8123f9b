# The place is told in every piece.
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"one"}}
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"two"}} {"apiVersion":"v1","kind":"Namespace","metadata":{"name":"Three"}}
---
{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"four"}}
{"apiVersion":"v1",
 "kind":"Namespace","metadata":{"nane":"five"}}
---
apiVersion: v1
kind: Namespace
metadata:
  nime: six
