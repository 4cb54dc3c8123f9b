/* Check writes a record to a file for every assertion that holds, so that it can say where a test
 * crashed. A test with a million assertions spends most of its time on those records. The linker
 * sends them here (--wrap=_mark_point), and only a sample gets through after the first thousand.
 * Failed assertions are reported by another function. */
#include <stdatomic.h>

#define POINTS_EXACT_COUNT 1000
#define POINTS_PER_SAMPLE  1009 /* A prime, so that a loop does not always mark the same line. */

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

void __wrap__mark_point(const char *file, int line)
{
    static atomic_uint points_count;
    unsigned index = atomic_fetch_add(&points_count, 1);
    if (index < POINTS_EXACT_COUNT || index % POINTS_PER_SAMPLE == 0)
        __real__mark_point(file, line);
}
