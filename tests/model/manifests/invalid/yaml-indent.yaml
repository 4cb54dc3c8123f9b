a: b
 c: d
