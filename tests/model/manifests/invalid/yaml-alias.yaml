a: *nowhere
