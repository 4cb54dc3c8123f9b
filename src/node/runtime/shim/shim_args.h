/* The shim's command line and inherited descriptors. They may change between builds, because an
 * agent starts only shims of its own build. */
#ifndef SHOAL_RUNTIME_SHIM_ARGS_H
#define SHOAL_RUNTIME_SHIM_ARGS_H

#include <stdint.h>
#include <stdlib.h>

#define SHIM_ROLE            "shim"
#define SHIM_ARGUMENTS_COUNT 4 /* argv[0], role, build ID and idle timeout in milliseconds. */
#define SHIM_LISTEN_FD       3 /* A listening Unix socket. */

struct shim_args {
    const char *build;
    uint64_t idle_ms;
};

static inline int shim_args_parse(int argc, char **argv, struct shim_args *ret_args)
{
    if (argc != SHIM_ARGUMENTS_COUNT)
        return -1;
    *ret_args = (struct shim_args){argv[2], strtoull(argv[3], NULL, 10)};
    return 0;
}

#endif
