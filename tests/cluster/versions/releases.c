/* Turns this build into two releases, for tests/release/node-add. The later one has a feature that
 * the newest schema has introduced. With EARLIER_RELEASE, the agent has the schema before that. */
#include "agent/formats.h"
#include "shoal/features.h"

#ifdef EARLIER_RELEASE
#define SCHEMA (CORE_SCHEMA - 1)
#else
#define SCHEMA CORE_SCHEMA
#endif

#define WRAP(name) typeof(name) __real_##name, __wrap_##name
WRAP(core_new);
WRAP(agent_formats);

struct core *__wrap_core_new(const struct core_config *config, struct instant now)
{
    static const struct core_feature features[] = {
        {SCHEMA == CORE_SCHEMA ? CORE_SCHEMA : 0, "host aliases", .text = "\"hostAliases\":"},
        {.schema = 0},
    };
    struct core_config changed = *config;
    changed.self.schema = SCHEMA;
    changed.features = features;
    return __real_core_new(&changed, now);
}

struct agent_formats __wrap_agent_formats(void)
{
    struct agent_formats formats = __real_agent_formats();
    formats.schema = SCHEMA;
    return formats;
}
