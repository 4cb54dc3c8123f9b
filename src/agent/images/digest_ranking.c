#include "src/agent/images/digest_ranking.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"

static uint64_t score_of(const struct ranking *ranking, uint64_t node)
{
    return hash64_pair(hash64_string(ranking->digest, 0), node);
}

bool ranking_has(const struct ranking *ranking, uint64_t node)
{
    for (size_t i = 0; i < ranking->count; i++)
        if (ranking->nodes[i] == node)
            return true;
    return false;
}

void ranking_add(struct ranking *ranking, uint64_t node)
{
    size_t at = ranking->count;
    uint64_t score = score_of(ranking, node);
    if (ranking_has(ranking, node))
        return;
    while (at > 0 && score_of(ranking, ranking->nodes[at - 1]) < score)
        at--;
    if (at == ranking->count_max)
        return;
    if (ranking->count < ranking->count_max)
        ranking->count++;
    memmove(&ranking->nodes[at + 1], &ranking->nodes[at],
            (ranking->count - at - 1) * sizeof(ranking->nodes[0]));
    ranking->nodes[at] = node;
}

bool ranking_fits(const struct ranking *ranking, const struct wire_member *record)
{
    const char *wanted = ranking->architecture;
    if (wanted == NULL || wanted[0] == '\0')
        return true;
    for (size_t i = 0; i < record->labels_count; i++)
        if (bytes_equal_string(record->labels[i].name, "kubernetes.io/arch"))
            return bytes_equal_string(record->labels[i].value, wanted);
    return true;
}

uint64_t ranking_add_members(struct ranking *ranking, const struct core *core)
{
    struct ranking temporary = {.digest = ranking->digest, .count_max = ranking->count_max};
    CORE_MEMBERS_FOREACH (member, core)
        if ((member->self || member->status == CORE_MEMBER_ALIVE) &&
            ranking_fits(ranking, member->record))
            ranking_add(ranking->prefers_permanent && member->temporary ? &temporary : ranking,
                        member->node);
    for (size_t i = 0; i < temporary.count && ranking->count < ranking->count_max; i++)
        ranking->nodes[ranking->count++] = temporary.nodes[i];
    return core_self(core);
}
