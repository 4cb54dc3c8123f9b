/* The messages of the commands for projects. They name what the user has written in the Compose
 * file, such as services, volumes and routes, instead of the objects that implement it. */
#ifndef SHOAL_CLI_PROJECT_REPORT_MESSAGES_H
#define SHOAL_CLI_PROJECT_REPORT_MESSAGES_H

#include "src/cli/project/project.h"

/* Returns the name of the service to which an object or manifest belongs, as the file spells it if
 * the project is loaded. The result belongs to `project` or `object`. */
const char *project_service_name(const struct project *project, const json_t *object);
/* Returns true for an object that implements a setting of a service: its ports, networks or
 * autoscaling. The Compose file has no name for it. */
bool project_is_setting(const json_t *object);
/* Appends a phrase such as "service web", "ports of service web", "volume data" or "route
 * example.com/api". Any other object gets its kind and name. The result is not sanitized. */
void project_title(const struct project *project, const json_t *object, struct buf *title);
/* Puts that phrase before the error's message, and returns -1. */
int project_prefix_error(const struct project *project, const json_t *object, struct error *error);

/* Prints a line such as "service web RESULT". */
void project_print_line(const struct project *project, const json_t *object, const char *result);
/* Calls `project_print_line`, except for a setting, ConfigMap or Secret. Those change together with
 * their service, and get no line of their own. */
void project_print(const struct project *project, const json_t *object, const char *result);
/* Prints "Not checked: WHAT" to stderr. */
void project_print_unchecked(const struct project *project, const char *what);

/* The state of the messages about one wait. Start with zeros. */
struct project_wait {
    uint64_t next_ms;
    struct buf printed;
};

/* Shows what the command waits for. Call it at each poll. If the wait lasts, `reason` is printed on
 * a line of its own whenever it has changed, at a limited rate. Both strings must be sanitized. */
void project_wait_for(const struct project *project, struct project_wait *wait, const char *subject,
                      const char *reason);
void project_wait_end(const struct project *project, struct project_wait *wait);

#endif
