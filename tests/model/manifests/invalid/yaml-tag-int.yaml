a: !!int x
