/* Random changes to a directory tree, for tests of deltas. */
#ifndef SHOAL_TESTS_RANDOM_TREE_H
#define SHOAL_TESTS_RANDOM_TREE_H

#include "base/prng.h"

/* Attempts `count` changes below the directory `top`. Few names are used, so that they collide. */
void random_tree_change(const char *top, struct prng *prng, int count);

#endif
