/* Looks up the pods that a workload lacks. queue/list_vacancies.c lists them. */
#include "src/core/controllers/queue/vacancies.h"
#include "base/bisect.h"
#include "src/core/controllers/state/workloads.h"

const struct vacancy *vacancy_find(const struct control_workload *workload, uint32_t ordinal,
                                   uint64_t template_hash)
{
    size_t at;
    BISECT(at, workload->vacancies_count, workload->vacancies[at].ordinal < ordinal);
    for (; at < workload->vacancies_count && workload->vacancies[at].ordinal == ordinal; at++)
        if (workload->vacancies[at].template_hash == template_hash)
            return &workload->vacancies[at];
    return NULL;
}

struct wire_slot vacancy_decline_key(const struct control_workload *workload, uint32_t ordinal,
                                     uint64_t template_hash)
{
    const bool is_old = template_hash != workload->template_hash;
    return workload_slot(workload, is_old ? SLOTS_MAX + ordinal : ordinal);
}
