/* Assertions for internal invariants, enabled in every build. Never use them on external input. */
#ifndef SHOAL_BASE_ASSERT_H
#define SHOAL_BASE_ASSERT_H

/* Prints the location and message to stderr and aborts. */
[[noreturn]] void panic(const char *file, int line, const char *what);

#define ASSERT(condition) ((condition) ? (void)0 : panic(__FILE__, __LINE__, #condition))
#define UNREACHABLE()     panic(__FILE__, __LINE__, "unreachable")

#endif
