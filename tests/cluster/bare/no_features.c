/* Empty lists of hooks. The linker prefers them to the generated lists, and then needs no code of
 * any feature. */
#include <stddef.h>

const struct core_hooks *const features_core[] = {NULL};
const struct api_hooks *const features_api[] = {NULL};
const struct agent_hooks *const features_agent[] = {NULL};
const struct cli_hooks *const features_cli[] = {NULL};
