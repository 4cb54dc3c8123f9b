/* Reports a failed assertion, and aborts. */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"

[[noreturn]] void panic(const char *file, int line, const char *what)
{
    fprintf(stderr, "shoal: %s:%d: assertion failed: %s\n", file, line, what);
    abort();
}
