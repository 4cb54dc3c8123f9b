a: !!binary aGVsbG8=
