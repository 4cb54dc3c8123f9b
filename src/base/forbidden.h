/* Functions that Shoal must not call. meson.build includes this header before every source file, so
 * it can list only names that no header in use has. scripts/checks/calls rejects the others. */
#pragma once

/* These walk a directory tree recursively, and containers choose its depth. Use src/node/dirtree
 * (docs/adr/0060). FTW_F stands for ftw(), because <signal.h> has a member of that name on x86. */
#ifndef SHOAL_UNIT_TEST
#pragma GCC poison FTW_F nftw fts_open glob wordexp
#endif

/* Use node/pool, or thread_start() of os/thread.h. */
#pragma GCC poison thrd_create
