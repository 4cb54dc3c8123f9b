a: !mine {b: c}
