#include "model/object/job.h"

#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"

bool model_job_is_external(const json_t *spec)
{
    const char *name = field_text(spec, "managedBy");
    return name[0] != '\0' && !string_equal(name, "kubernetes.io/job-controller");
}

static bool job_condition_holds(const struct kube_job_status *status, const char *type)
{
    const struct kube_job_condition *condition = KUBE_FIND(status->conditions, type, type);
    return condition != NULL && string_equal(condition->status, "True");
}

const char *model_job_result(const struct kube_job_status *status)
{
    return job_condition_holds(status, "Complete") ? "Complete"
           : job_condition_holds(status, "Failed") ? "Failed"
                                                   : NULL;
}

/* Advances `*at` past a number. Returns -1 if there is none, or if it is not below `end`. */
static int64_t read_job_index(const char **at, int64_t end)
{
    const char *first = *at;
    int64_t index = 0;
    for (; **at >= '0' && **at <= '9' && index < end && index <= INT32_MAX; ++*at)
        index = index * 10 + (**at - '0');
    return *at == first || index >= end ? -1 : index;
}

int64_t model_job_count_indexes(const char *text, int64_t completions, bool *ret_is_listed)
{
    int64_t count = 0, last = -1;
    while (*text != '\0') {
        if (count > 0 && *text++ != ',')
            return -1;
        const int64_t first = read_job_index(&text, completions);
        if (first <= last)
            return -1;
        last = first;
        if (*text == '-') {
            text++;
            last = read_job_index(&text, completions);
            if (last <= first)
                return -1;
        }
        count += last - first + 1;
        for (int64_t i = first; i <= last && ret_is_listed != NULL; i++)
            ret_is_listed[i] = true;
    }
    return count;
}
