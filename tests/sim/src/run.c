/* The simulator as a program. It is not part of the shoal binary. */
#include "tests/sim/src/sim.h"

int main(int argc, char **argv)
{
    return sim_main(argc, argv);
}
