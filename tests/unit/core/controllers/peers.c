#include "tests/unit/core/controllers/peers.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/load.h"
#include "model/object/owner.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/step/hooks.h"
#include "src/features/pipelines/core/pipelines.h"

struct peer peers[PEERS];
bool peers_cut, peers_full;
static struct wire_member records[PEERS];
static struct control_member members[PEERS];
static uint64_t now_ms;
/* While controllers run, collects the NUL-terminated keys that they write. Otherwise NULL. */
static struct buf *written;

struct instant peers_now(void)
{
    return (struct instant){.boot_ms = 1000 + now_ms, .wall_ms = PEERS_WALL_0 + now_ms};
}

/* ---- replication */

static void hear(struct peer *peer, struct bytes payload)
{
    struct wire_arena arena;
    wire_arena_init(&arena, 1 << 20);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        struct store_change change;
        size_t consumed_bytes = 0;
        ck_assert_int_eq(wire_message_decode(payload, &arena, &message, &consumed_bytes), WIRE_OK);
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
        (void)store_apply(peer->store, peers_now(), STORE_REMOTE, &message, &change);
        if (change.visible)
            control_object_written(peer->control, peer->store, change.key, false, peers_now());
    }
    wire_arena_fini(&arena);
}

void peers_join(void)
{
    peers_cut = false;
    for (size_t i = 0; i < PEERS; i++) {
        hear(&peers[PEERS - 1 - i], (struct bytes){peers[i].sent.data, peers[i].sent.size_bytes});
        buf_clear(&peers[i].sent);
    }
}

bool peers_write(void *context, const struct control_write *write)
{
    struct peer *peer = context;
    struct store_change change;
    struct error error = ERROR_INIT;
    struct buf payload = BUF_INIT;
    struct store_request request = {.verb = write->body.size_bytes > 0 ? STORE_APPLY : STORE_DELETE,
                                    .key = write->key,
                                    .body = write->body};
    memcpy(request.new_uid, write->uid, sizeof(request.new_uid));
    if (peers_full && store_object(peer->store, write->key) == NULL)
        return false;
    ck_assert_msg(store_write(peer->store, peers_now(), &request, &change, &error) == 0, "%s",
                  error.message);
    if (change.verdict == STORE_DUPLICATE)
        return true;
    store_put_record(peer->store, &change, &payload);
    if (written != NULL)
        buf_append(written, write->key, strlen(write->key) + 1);
    else
        control_object_written(peer->control, peer->store, write->key, true, peers_now());
    if (peers_cut)
        buf_append(&peer->sent, payload.data, payload.size_bytes);
    else
        hear(&peers[PEERS - peer->id], (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
    return true;
}

static void publish_status(void *context)
{
}

/* ---- time */

void peers_setup(void)
{
    now_ms = 0;
    peers_cut = peers_full = false;
    for (size_t i = 0; i < PEERS; i++) {
        struct peer *peer = &peers[i];
        *peer = (struct peer){.id = i + 1, .sent = BUF_INIT};
        const struct store_config store = {.node = peer->id, .generation = 1};
        const struct control_config control = {.node = peer->id, .generation = 1, .seed = 1};
        peer->store = store_new(&store);
        peer->control = control_new(&control);
        control_add_controllers(peer->control, pipelines_core.object_controllers);
        effects_init(&peer->effects);
        records[i] = (struct wire_member){.node = peer->id, .generation = 1};
        members[i] = (struct control_member){.node = peer->id, .record = &records[i]};
    }
}

void peers_teardown(void)
{
    for (size_t i = 0; i < PEERS; i++) {
        control_free(peers[i].control);
        store_free(peers[i].store);
        effects_fini(&peers[i].effects);
        buf_fini(&peers[i].sent);
    }
}

static void run(struct peer *peer)
{
    /* During a partition, each peer sees only itself. */
    const struct control_view view = {.now = peers_now(),
                                      .store = peer->store,
                                      .members = peers_cut ? &members[peer->id - 1] : members,
                                      .members_count = peers_cut ? 1 : PEERS,
                                      .disk_late_boot_ms = BOOT_MS_NEVER,
                                      .may_heal = true};
    const struct control_output output = {.context = peer,
                                          .effects = &peer->effects,
                                          .write_object = peers_write,
                                          .publish_status = publish_status};
    buf_auto_t keys = BUF_INIT;
    written = &keys;
    control_run(peer->control, &view, &output);
    written = NULL;
    for (const char *key = buf_text(&keys); *key != '\0'; key += strlen(key) + 1)
        control_object_written(peer->control, peer->store, key, true, peers_now());
}

void peers_pass(uint64_t ms)
{
    uint64_t end_ms = now_ms + ms;
    for (int i = 0; now_ms < end_ms; i++) {
        boot_ms_t next = peers_now().boot_ms + (end_ms - now_ms);
        ck_assert_int_lt(i, 10000); /* Guards against a busy loop. */
        for (size_t j = 0; j < PEERS; j++) {
            run(&peers[j]);
            boot_ms_t due = control_deadline(peers[j].control);
            next = due < next ? due : next;
        }
        now_ms = next > peers_now().boot_ms ? next - 1000 : now_ms + 1;
    }
}

/* ---- actions of users and Jobs */

void peers_apply(const char *key, const char *text)
{
    struct model_objects objects;
    struct model_issues issues;
    static uint8_t made_count;
    int result = model_load(text, strlen(text), NULL, NULL, &objects, &issues);
    ck_assert_msg(result == 0, "%s: %s", issues.count > 0 ? issues.items[0].path : "",
                  issues.count > 0 ? issues.items[0].message : "");
    const struct control_write write = {
        .key = key,
        .body = {(const uint8_t *)objects.items[0].canonical, objects.items[0].size_bytes},
        .uid = {7, ++made_count}};
    (void)peers_write(&peers[0], &write);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

void peers_delete(const char *key)
{
    (void)peers_write(&peers[1], &(struct control_write){.key = key});
}

/* Takes ownership of `more`. */
static void write_progress(const char *job_key, json_t *more)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *job = store_object(peers[0].store, job_key);
    ck_assert_msg(job != NULL, "there is no %s", job_key);
    ck_assert(model_key_parse(job_key, &key));
    json_t *owner = model_owner_reference(&key, job->uid);
    struct control_write write = {.uid = {8}};
    memcpy(write.uid + 1, job->uid, sizeof(write.uid) - 1);
    model_progress_key(&key, MODEL_KIND_JOBPROGRESS, job->uid);
    json_t *json =
        json_pack("{s:s, s:I, s:s, s:{s:s, s:s, s:[o]}}", "apiVersion", "shoal.dev/v1", "ended",
                  (json_int_t)peers_now().wall_ms, "kind", "JobProgress", "metadata", "name",
                  key.name, "namespace", "default", "ownerReferences", owner);
    json_object_update(json, more);
    char *body = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    write.key = model_key_format(&key, text);
    write.body = (struct bytes){(const uint8_t *)body, strlen(body)};
    (void)peers_write(&peers[0], &write);
    free(body);
    json_decref(json);
    json_decref(more);
}

void peers_end_job(const char *key, const char *result, const char *message)
{
    write_progress(key, json_pack("{s:s, s:s}", "result", result, "message", message));
}

void peers_end_indexes(const char *key, json_t *messages)
{
    write_progress(key, json_pack("{s:s, s:o}", "result", "Complete", "messages", messages));
}
