/* Tracks and publishes this node's problems (shoal/problems.h). */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "src/core/step/problems.h"

static size_t find(const struct problems *problems, const char *reason)
{
    size_t i = 0;
    while (i < problems->count && !string_equal(problems->items[i].reason, reason))
        i++;
    return i;
}

struct core_problem core_problem_of(const char *reason, enum problem_level level,
                                    const char *message)
{
    struct core_problem problem = {.reason = reason, .level = level};
    struct bytes text = utf8_prefix(string_or_empty(message), WIRE_PROBLEM_MESSAGE_BYTES_MAX);
    ASSERT(reason[0] != '\0' && strlen(reason) <= WIRE_PROBLEM_REASON_BYTES_MAX);
    if (text.size_bytes > 0)
        memcpy(problem.message, text.data, text.size_bytes);
    return problem;
}

struct core_problem core_problem(const struct core *core, const char *reason)
{
    size_t at = find(&core->problems, reason);
    return at < core->problems.count ? core->problems.items[at]
                                     : (struct core_problem){.reason = reason};
}

bool core_problem_equal(const struct core_problem *a, const struct core_problem *b)
{
    return string_equal(a->reason, b->reason) && string_equal(a->message, b->message) &&
           string_equal(a->subjects, b->subjects) &&
           (a->level == b->level || a->message[0] == '\0');
}

bool problems_put(struct core *core, struct core_problem problem)
{
    struct problems *problems = &core->problems;
    const struct core_problem before = core_problem(core, problem.reason);
    size_t at = find(problems, problem.reason);
    if (core_problem_equal(&problem, &before))
        return false;
    if (at == problems->count) {
        /* Reasons are string literals, so their number is bounded. */
        MEM_GROW(problems->items, problems->count, problems->capacity);
        problems->count++;
    }
    problems->items[at] = problem;
    if (problem.message[0] == '\0')
        memmove(&problems->items[at], &problems->items[at + 1],
                (--problems->count - at) * sizeof(problems->items[0]));
    core->status_unpublished = true;
    return true;
}

bool problems_set(struct core *core, const char *reason, enum problem_level level,
                  const char *message)
{
    return problems_put(core, core_problem_of(reason, level, message));
}

static size_t append_level(const struct problems *problems, enum problem_level level,
                           struct wire_problem *list, size_t count)
{
    for (size_t i = 0; i < problems->count && count < WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX; i++) {
        const struct core_problem *problem = &problems->items[i];
        if (problem->level == level)
            list[count++] = (struct wire_problem){
                .reason = {(const uint8_t *)problem->reason, strlen(problem->reason)},
                .message = {(const uint8_t *)problem->message, strlen(problem->message)},
                .subjects = bytes_of_string(problem->subjects),
                .warning = level == PROBLEM_WARNING,
            };
    }
    return count;
}

size_t problems_publish(struct core *core,
                        struct wire_problem ret_list[static WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX])
{
    size_t errors_count = append_level(&core->problems, PROBLEM_ERROR, ret_list, 0);
    return append_level(&core->problems, PROBLEM_WARNING, ret_list, errors_count);
}
