/* Does what the core must never do. check_imports.py must detect each violation. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int impure_response(void);

int impure_calls_count;
static long long impure_started;

int impure_response(void)
{
    if (impure_started == 0)
        impure_started = (long long)time(NULL);
    impure_calls_count++;
    puts("no I/O");
    return rand() + (int)impure_started;
}
