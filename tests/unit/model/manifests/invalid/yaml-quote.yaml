a: "unclosed
