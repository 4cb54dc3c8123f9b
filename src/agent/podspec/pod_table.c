#include "src/agent/podspec/pod_table.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/state_table.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"

TREE_GENERATE_BY_ARRAY(agent_pods, agent_pod, by_uid, uid)

static const struct state_row pod_states[] = {
    [AGENT_POD_WAITING] = {"waiting", STATE_BIT(AGENT_POD_STARTED) | STATE_BIT(AGENT_POD_STOPPING)},
    [AGENT_POD_STARTED] = {"started", STATE_BIT(AGENT_POD_STOPPING)},
    [AGENT_POD_STOPPING] = {"stopping", STATE_BIT(AGENT_POD_LEFTOVER)},
    [AGENT_POD_LEFTOVER] = {"leftover", STATE_BIT(AGENT_POD_RESTARTING)},
    [AGENT_POD_RESTARTING] = {"restarting",
                              STATE_BIT(AGENT_POD_LEFTOVER) | STATE_BIT(AGENT_POD_WAITING)},
};

void agent_pod_set_state(struct agent_pod *pod, enum agent_pod_state state)
{
    STATE_SET(pod_states, pod->state, state);
}

void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1])
{
    hex_encode(uid, 16, id);
}

static int digit_of(char character)
{
    static const char digits[] = "0123456789abcdef";
    const char *digit = character == '\0' ? NULL : strchr(digits, character);
    return digit == NULL ? 0 : (int)(digit - digits);
}

void pod_id_parse(const char *id, uint8_t ret_uid[static 16])
{
    ASSERT(strlen(id) == RUNTIME_POD_ID_CHARS);
    for (int i = 0; i < 16; i++)
        ret_uid[i] = (uint8_t)(digit_of(id[2 * i]) << 4 | digit_of(id[2 * i + 1]));
}

struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod key;
    ARRAY_COPY(key.uid, uid);
    return RB_FIND(agent_pods, &agent->pod_table, &key);
}

struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod)
{
    return pod == NULL ? RB_MIN(agent_pods, &agent->pod_table)
                       : RB_NEXT(agent_pods, &agent->pod_table, pod);
}

struct agent_pod *pods_add(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod *pod = MEM_NEW(struct agent_pod);
    ARRAY_COPY(pod->uid, uid);
    RB_INSERT(agent_pods, &agent->pod_table, pod);
    return pod;
}

void pods_remove(struct agent *agent, struct agent_pod *pod)
{
    RB_REMOVE(agent_pods, &agent->pod_table, pod);
    buf_fini(&pod->tag);
    buf_fini(&pod->body);
    mem_free(pod->key);
    mem_free(pod->files_result);
    json_decref(pod->tokens);
    json_decref(pod->inputs);
    mem_free(pod);
}

void agent_pod_stop(struct agent *agent, const char *id, uint32_t grace_ms, const char *reason)
{
    struct error gone = ERROR_INIT;
    uint8_t uid[16];
    pod_id_parse(id, uid);
    struct agent_pod *pod = agent_pod_find(agent, uid);
    if (pod != NULL && pod->state == AGENT_POD_STARTED)
        agent_pod_set_state(pod, AGENT_POD_STOPPING); /* So that its replacement has no backoff. */
    (void)runtime_stop_pod(agent->runtime, id, grace_ms, reason, &gone);
}

void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    snprintf(name, PIN_NAME_BYTES, "%s-%zu", id, index);
}

void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    snprintf(name, PIN_NAME_BYTES, "%s-volume-%zu", id, index);
}
