/* Calls the hooks through which features extend a layer (src/features/README.md). The build
 * generates a NULL-terminated list of tables for each layer. Every hook is optional. */
#ifndef SHOAL_BASE_HOOKS_H
#define SHOAL_BASE_HOOKS_H

#include <stddef.h>

/* The limit for the tables in one list. The list asserts it when it is compiled. */
#define FEATURES_MAX 16

/* Runs the statement that follows for each table of `list` that has `hook`. `table` points to the
 * entry of the list. */
#define HOOKS_FOREACH(table, list, hook)                                                           \
    for (typeof(&(list)[0]) table = (list); *table != NULL; table++)                               \
        if ((*table)->hook != NULL)

#define HOOKS_CALL(list, hook, ...)                                                                \
    do {                                                                                           \
        HOOKS_FOREACH (table_, list, hook)                                                         \
            (*table_)->hook(__VA_ARGS__);                                                          \
    } while (0)

/* Returns the position of `table`, which must be in `list`. */
#define HOOKS_INDEX(list, table)                                                                   \
    __extension__({                                                                                \
        size_t index_ = 0;                                                                         \
        while ((list)[index_] != (table))                                                          \
            index_++;                                                                              \
        index_;                                                                                    \
    })

#endif
