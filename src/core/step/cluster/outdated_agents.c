/* Keeps out the agents that are too old for the stored objects (proto/gossip.md 5.6). Their packets
 * are dropped, so one that is a member counts as down, and its volumes are treated as after any
 * failure. Left alone, it would act as the other side of a partition and run every workload that it
 * knows. It therefore gets a notice: a ban of itself, which stops its pods. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/deletion_scope.h"
#include "src/core/step/records/feature_gates.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"

/* An outdated agent is forgotten after this much silence. One that is still running contacts some
 * member every few seconds. */
#define FORGET_MS 60000
#define NOTICE_MS 5000

/* ---- The report */

static void explain(const struct core *core, const struct outdated_agent *agent, bool has_others,
                    struct buf *text)
{
    const char *key = store_newest_schema_key(core->store);
    const struct store_object *object = store_object(core->store, key);
    const struct core_feature *feature =
        object != NULL ? feature_used_by(core, key, object->body) : NULL;
    buf_printf(text,
               "node %s is kept out until you upgrade it, because its version lacks %s, which "
               "%.90s uses%s",
               agent->name, feature != NULL ? feature->name : "a feature", key,
               has_others ? "; so are other nodes" : "");
}

/* Publishes a warning that names the outdated agent that was seen to start last. A user who has
 * just started a node is probably waiting for that one to join. */
static void report(struct core *core)
{
    const size_t count = core->outdated.count;
    buf_auto_t text = BUF_INIT;
    if (count > 0)
        explain(core, &core->outdated.agents[count - 1], count > 1, &text);
    if (problems_set(core, "OutdatedAgent", PROBLEM_WARNING, buf_text(&text)) && count > 0)
        effects_warn(core->effects, "%s", buf_text(&text));
}

/* Sends the notice without storing it. Names and keys have no characters that JSON escapes. */
static void send_notice(struct core *core, const struct outdated_agent *agent)
{
    char key[sizeof(CORE_BAN_PREFIX) + 16];
    buf_auto_t reason = BUF_INIT, body = BUF_INIT, payload = BUF_INIT;
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016" PRIx64, agent->node);
    explain(core, agent, false, &reason);
    buf_printf(&body,
               "{\"by\":\"the cluster\",\"name\":\"%s\",\"node\":\"%016" PRIx64
               "\",\"reason\":\"%s\"}",
               agent->name, agent->node, buf_text(&reason));
    struct wire_object notice = {.key = bytes_of_string(key),
                                 .version = {.hlc = agent->since_wall_ms << 16, .node = core->node},
                                 .generation = 1,
                                 .created_wall_ms = agent->since_wall_ms,
                                 .by_controller = true,
                                 .body = bytes_of_buf(&body)};
    notice_uid(agent->generation, (uint32_t)(agent->since_wall_ms ^ core->node), notice.uid);
    wire_put_object(&payload, &notice);
    effects_stream(core->effects, agent->node, &agent->address, bytes_of_buf(&payload));
}

/* ---- Packets */

static struct outdated_agent *find_outdated(struct outdated *outdated, uint64_t node)
{
    for (size_t i = 0; i < outdated->count; i++)
        if (outdated->agents[i].node == node)
            return &outdated->agents[i];
    return NULL;
}

/* Appends each new run of an agent. If the list is full, drops its first entry. */
static struct outdated_agent *note_outdated(struct core *core, const struct wire_member *record)
{
    struct outdated *outdated = &core->outdated;
    struct outdated_agent *agent = find_outdated(outdated, record->node);
    if (agent != NULL && agent->generation >= record->generation)
        return agent;
    if (agent == NULL)
        agent = &outdated->agents[outdated->count < OUTDATED_MAX ? outdated->count++ : 0];
    for (; agent < &outdated->agents[outdated->count - 1]; agent++)
        agent[0] = agent[1];
    *agent = (struct outdated_agent){.node = record->node,
                                     .generation = record->generation,
                                     .schema = record->schema,
                                     .address = swim_address_of(&record->address),
                                     .since_wall_ms = core->now.wall_ms};
    for (size_t i = 0; i < record->name.size_bytes && i < sizeof(agent->name) - 1; i++) {
        const uint8_t c = record->name.data[i];
        agent->name[i] = c > ' ' && c <= 'z' && c != '"' && c != '\\' ? (char)c : '?';
    }
    return agent;
}

/* Returns true and the sender's own member record, if the payload has one. That record is the first
 * message, or the second after a push_pull (proto/gossip.md 2 and 6.1). */
static bool read_own_record(struct core *core, const struct event *event,
                            struct wire_message *ret_message)
{
    struct bytes rest = event->payload;
    for (int i = 0; i < 2; i++) {
        size_t size_bytes = 0;
        wire_arena_reset(&core->arena);
        if (wire_message_decode(rest, &core->arena, ret_message, &size_bytes) != WIRE_OK)
            return false;
        if (ret_message->type != WIRE_MESSAGE_PUSH_PULL)
            break;
        rest = (struct bytes){rest.data + size_bytes, rest.size_bytes - size_bytes};
    }
    return ret_message->type == WIRE_MESSAGE_MEMBER && ret_message->as.member.node == event->node;
}

/* Returns true if this node may tell outdated agents to stop their pods. The cluster may have been
 * rolled back while this node was away, and this node may hold an object that the others deleted or
 * never received. All of them then look outdated to it, and it must not stop the whole cluster. It
 * therefore needs a majority of the voters.
 *
 * A node that has just received such an object still counts the outdated voters as alive, so only
 * voters that are not outdated count toward that majority. */
static bool may_send_notices(struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t count = 0;
    for (size_t i = 0; i < roster->voters_count; i++) {
        struct member_view view;
        count += member_is_live(core->members, roster->voters[i]) &&
                 member_find(core->members, roster->voters[i], &view) &&
                 view.record->schema >= store_required_schema(core->store) &&
                 find_outdated(&core->outdated, view.node) == NULL;
    }
    return core->synced && strong_has_majority(core) && count * 2 > roster->voters_count;
}

bool outdated_rejects(struct core *core, const struct event *event)
{
    const uint16_t required = store_required_schema(core->store);
    struct wire_message message;
    struct member_view view;
    if (required == 0 || event->node == core->node)
        return false;
    struct outdated_agent *agent = find_outdated(&core->outdated, event->node);
    if (read_own_record(core, event, &message)) {
        const struct wire_member *record = &message.as.member;
        if (record->schema >= required || record->status == WIRE_MEMBER_STATUS_LEFT)
            return false;
        agent = note_outdated(core, record);
    } else if (agent == NULL && member_find(core->members, event->node, &view) &&
               view.record->schema < required) {
        agent = note_outdated(core, view.record);
    }
    if (agent == NULL)
        return false;
    agent->forget_boot_ms = core->now.boot_ms + FORGET_MS;
    if (core->now.boot_ms < agent->notice_boot_ms)
        return true;
    agent->notice_boot_ms = core->now.boot_ms + NOTICE_MS;
    report(core);
    if (may_send_notices(core))
        send_notice(core, agent);
    return true;
}

/* ---- Forgetting */

static bool is_still_outdated(const struct core *core, const struct outdated_agent *agent)
{
    struct member_view view;
    return core->now.boot_ms < agent->forget_boot_ms &&
           agent->schema < store_required_schema(core->store) &&
           (!member_find(core->members, agent->node, &view) ||
            view.record->generation <= agent->generation);
}

/* Deletes a notice that no longer applies, and returns true if there was one. The sender of a
 * notice does not store it. A stored one thus comes from this node's own disk after an upgrade, or
 * from a peer whose packets are no longer dropped. The tombstone spreads to that peer, and lets it
 * run pods again. */
static bool delete_void_notice(struct core *core)
{
    char key[sizeof(CORE_BAN_PREFIX) + 16];
    struct store_request request = {.verb = STORE_DELETE, .key = key, .no_client = true};
    struct store_change change;
    if (core->bans.void_notice == 0 || core->bootstrap.pending)
        return false;
    TEXT_FORMAT(key, CORE_BAN_PREFIX "%016" PRIx64, core->bans.void_notice);
    deletion_scope_set(core, NULL, &request);
    if (store_write(core->store, core->now, &request, &change, &ERROR_INIT) < 0)
        return false;
    record_changed(core, &change);
    return true;
}

void outdated_settle(struct core *core)
{
    struct outdated *outdated = &core->outdated;
    const size_t count = outdated->count;
    while (delete_void_notice(core))
        continue;
    outdated->count = 0;
    for (size_t i = 0; i < count; i++)
        if (is_still_outdated(core, &outdated->agents[i]))
            outdated->agents[outdated->count++] = outdated->agents[i];
    if (outdated->count != count)
        report(core);
}

boot_ms_t outdated_deadline(const struct core *core)
{
    return core->outdated.count > 0 ? core->outdated.agents[0].forget_boot_ms : BOOT_MS_NEVER;
}
