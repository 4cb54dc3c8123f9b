#include "claims.h"

#include <string.h>

#include "base/jsontext.h"
#include "base/memory.h"
#include "jobs.h"
#include "quarantine.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/podsecurity.h"
#include "spec/stored.h"
#include "spec/volume.h"
#include "volume/receipt.h"
#include "volume/volume.h"
#include "volumesend.h"

/* How often it is looked which volumes have lost their claims. */
#define REVIEW_MS 30000

/* ---- what the cluster knows */

static json_t *read_object(const struct agent *agent, const char *key,
                           struct brain_object *ret_object)
{
    return brain_object(agent->brain, key, ret_object)
               ? spec_stored_parse(ret_object->body.data, ret_object->body.size_bytes)
               : NULL;
}

/* {"server", "path", "options"}, the last one as mount(2) takes it. */
static json_t *describe_nfs(const json_t *volume)
{
    const json_t *list = field_at(volume, "spec.mountOptions");
    struct buf options = BUF_INIT;
    buf_append_text(&options, field_true(volume, "spec.nfs.readOnly") ? "ro" : "rw");
    for (size_t i = 0; i < json_array_size(list); i++)
        buf_printf(&options, ",%s", json_text(json_array_get(list, i)));
    json_t *json =
        json_pack("{s:O, s:O, s:s}", "server", field_at(volume, "spec.nfs.server"), "path",
                  field_at(volume, "spec.nfs.path"), "options", buf_text(&options));
    buf_fini(&options);
    return json;
}

/* Where a volume that a user has described has its data. NULL: this node keeps its folders to
 * itself, or there is no such volume, which is no error yet. */
static json_t *described_data(const struct agent *agent, const char *name, struct error *error)
{
    spec_privileges_t forbidden = 0;
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    json_t *volume = spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUME, "", name)
                         ? read_object(agent, spec_key_format(&key, text), &object)
                         : NULL;
    json_t *path = field_at(volume, "spec.local.path");
    if (path == NULL)
        path = field_at(volume, "spec.hostPath.path");
    json_t *data = path != NULL ? json_incref(path) : NULL;
    if (field_at(volume, "spec.nfs") != NULL)
        data = describe_nfs(volume);
    else if (machine_forbidden(agent->options->forbid, &forbidden, error) == 0 &&
             (forbidden & spec_privilege_find("hostPath")) != 0)
        (void)error_set(error, ERROR_DENIED, "node %s forbids hostPath, and so persistentvolume %s",
                        agent->name, name);
    json_decref(volume);
    if (error->code == ERROR_NONE)
        return data;
    json_decref(data);
    return NULL;
}

/* The UID of a StatefulSet's claim is a hash of its key, which another namespace can match on
 * purpose. So the volume's name does not prove whose data it is. */
static bool is_of_another_claim(const struct agent *agent, const char *volume,
                                const char *claim_key)
{
    uint8_t data[VOLUME_ABOUT_BYTES_MAX];
    const struct bytes text = volume_about(agent->options->data_dir, volume, data);
    json_t *about = spec_stored_parse(text.data, text.size_bytes);
    const char *owner = field_text(about, "claim");
    bool another = owner[0] != '\0' && strcmp(owner, claim_key) != 0;
    json_decref(about);
    return another;
}

json_t *claims_data(const struct agent *agent, const char *claim_key,
                    const struct spec_binding *binding, struct error *error)
{
    char own[SPEC_NAME_CHARS_MAX + 1];
    struct buf path = BUF_INIT;
    json_t *text = NULL;
    spec_binding_volume_name(binding->claim_uid, own);
    if (strcmp(binding->volume, own) == 0 && is_of_another_claim(agent, own, claim_key)) {
        (void)error_set(error, ERROR_DENIED,
                        "volume %s holds the data of another claim; delete this claim to get a "
                        "new volume",
                        own);
    } else if (volume_find(agent->options->data_dir, binding->volume, &path)) {
        /* Its own volume, or one that was retained of an earlier claim. */
        text = json_string(buf_text(&path));
    } else if (strcmp(binding->volume, own) != 0) {
        text = described_data(agent, binding->volume, error);
        if (text == NULL && error->code == ERROR_NONE)
            (void)error_set(error, ERROR_NOT_FOUND, "persistentvolume \"%s\" not found",
                            binding->volume);
    }
    buf_fini(&path);
    return text;
}

/* ---- making a volume */

struct making {
    struct agent *agent;
    char name[SPEC_NAME_CHARS_MAX + 1];
    char *about;
    size_t about_bytes;
    struct error error;
};

static void make(void *context)
{
    struct making *making = context;
    (void)volume_make(making->agent->options->data_dir, making->name,
                      (struct bytes){(const uint8_t *)making->about, making->about_bytes},
                      &making->error);
}

static void on_made(void *context)
{
    struct making *making = context;
    struct agent *agent = making->agent;
    if (making->error.code != ERROR_NONE)
        agent_log(agent, "%s", making->error.message);
    memcpy(agent->volume_failed, making->name, sizeof(making->name));
    (void)snprintf(agent->volume_error, sizeof(agent->volume_error), "%s", making->error.message);
    agent->volume_making = false;
    bool made = making->error.code == ERROR_NONE;
    mem_free(making->about);
    mem_free(making);
    if (made && !agent->closing)
        pods_try_waiting(agent);
}

/* One at a time: it takes milliseconds. */
static int begin_making(struct agent *agent, const char *claim_key,
                        const struct spec_binding *binding, struct error *error)
{
    char uid[SPEC_UID_TEXT_BYTES];
    if (!agent->volume_making) {
        struct making *making = MEM_NEW(struct making);
        json_t *about = json_pack("{s:s, s:s}", "claim", claim_key, "uid",
                                  spec_uid_format(binding->claim_uid, uid));
        *making = (struct making){.agent = agent, .error = ERROR_INIT};
        (void)snprintf(making->name, sizeof(making->name), "%s", binding->volume);
        making->about = spec_dump_made(about, &making->about_bytes);
        json_decref(about);
        agent->volume_making = jobs_start(agent->jobs, make, on_made, making);
        if (!agent->volume_making) {
            mem_free(making->about);
            mem_free(making);
        }
    }
    bool failed =
        agent->volume_error[0] != '\0' && strcmp(agent->volume_failed, binding->volume) == 0;
    return error_set(error, ERROR_UNAVAILABLE, "%s",
                     failed ? agent->volume_error : "its volume is being made");
}

/* ---- for a pod */

static int read_claim(struct agent *agent, const struct spec_pod *spec, const char *name,
                      json_t *claims, struct error *error)
{
    struct spec_key key;
    char claim_key[SPEC_KEY_TEXT_BYTES_MAX], binding_key[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object claim, object;
    struct spec_binding binding;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM, spec->namespace_name, name) ||
        !brain_object(agent->brain, spec_key_format(&key, claim_key), &claim))
        return error_set(error, ERROR_NOT_FOUND, "persistentvolumeclaim \"%s\" not found", name);
    if (!spec_binding_key(claim_key, claim.uid, binding_key) ||
        !brain_object(agent->brain, binding_key, &object) ||
        !spec_binding_read(object.body, &binding) ||
        (binding.node != agent->identity.id && !binding.anywhere))
        return error_set(error, ERROR_CONFLICT, "the data of its claim \"%s\" is not here", name);
    if (binding.moving_to != 0)
        return error_set(error, ERROR_CONFLICT, "the data of its claim \"%s\" is being moved to %s",
                         name, binding.moving_to_name);
    if (volume_receipt_revoke(agent->options->data_dir, binding.volume, error) < 0)
        return -1;
    json_t *text = claims_data(agent, claim_key, &binding, error);
    if (text == NULL && error->code == ERROR_NONE)
        (void)begin_making(agent, claim_key, &binding, error);
    return text != NULL ? json_object_set_new(claims, name, text) : -1;
}

int claims_read(struct agent *agent, struct podspec *podspec, struct error *error)
{
    const struct spec_pod *spec = &podspec->spec;
    podspec->claims = json_object();
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == SPEC_VOLUME_CLAIM &&
            read_claim(agent, spec, spec->volumes[i].claim, podspec->claims, error) < 0)
            return error_prefix(error, "volume %s", spec->volumes[i].name);
    return 0;
}

/* ---- giving volumes up */

/* Asked from a thread, about one volume. */
struct question {
    const char *name;
    const json_t *about;
    bool gone;    /* its claim is deleted, and no pod uses the data */
    bool moved;   /* another machine has the data now, and no pod here uses it */
    bool retains; /* its PersistentVolume says so, or did so last */
};

/* A later claim may have taken the volume. */
static bool note_binding(void *context, const struct brain_object *object)
{
    struct question *question = context;
    struct spec_binding binding;
    question->gone =
        !spec_binding_read(object->body, &binding) || strcmp(binding.volume, question->name) != 0;
    return question->gone;
}

static void answer(void *owner, void *context)
{
    struct agent *agent = owner;
    struct question *question = context;
    struct spec_key key;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    uint8_t uid[16];
    const char *claim = field_text(question->about, "claim");
    uint64_t hidden_count = brain_hidden_count(agent->brain);
    json_t *volume = spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUME, "", question->name)
                         ? read_object(agent, spec_key_format(&key, text), &object)
                         : NULL;
    question->retains =
        volume == NULL
            ? field_true(question->about, "retain")
            : strcmp(field_text(volume, "spec.persistentVolumeReclaimPolicy"), "Retain") == 0;
    if (spec_uid_parse(field_text(question->about, "uid"), uid)) {
        struct buf path = BUF_INIT;
        bool there = volume_find(agent->options->data_dir, question->name, &path);
        bool used = there && runtime_uses_path(agent->runtime, buf_text(&path));
        question->gone = volume == NULL && !used && brain_is_deleted(agent->brain, claim, uid);
        if (question->gone)
            brain_each_object(agent->brain, spec_key_prefix(&spec_kind_volumebinding, NULL, text),
                              note_binding, question);
        question->moved = there && !used && volumesend_has_moved(agent, question->name);
        buf_fini(&path);
    }
    if (brain_hidden_count(agent->brain) != hidden_count) /* quarantined is not deleted */
        question->gone = question->moved = false;
    json_decref(volume);
}

struct review {
    struct agent *agent;
    bool first; /* since the agent started */
    struct error error;
};

static bool review_volume(void *context, const char *name, struct bytes about)
{
    struct review *review = context;
    const char *data_dir = review->agent->options->data_dir;
    json_t *json = spec_stored_parse(about.data, about.size_bytes);
    struct question question = {.name = name, .about = json};
    if (json != NULL && !atomic_load(jobs_closing(review->agent->jobs)))
        jobs_ask(review->agent->jobs, answer, &question);
    bool retained = field_true(json, "retain");
    if (question.gone && !retained) {
        (void)volume_discard(data_dir, name, agent_now().wall_ms / 1000, &review->error);
    } else if (question.moved) {
        (void)volume_release(data_dir, name, agent_now().wall_ms / 1000, &review->error);
    } else if (question.retains != retained && !question.gone && json != NULL) {
        size_t size_bytes = 0;
        (void)json_object_set_new(json, "retain", json_boolean(question.retains));
        char *text = spec_dump_made(json, &size_bytes);
        (void)volume_make(data_dir, name, (struct bytes){(const uint8_t *)text, size_bytes},
                          &review->error);
        mem_free(text);
    }
    json_decref(json);
    return !atomic_load(jobs_closing(review->agent->jobs));
}

static void run_review(void *context)
{
    struct review *review = context;
    const char *data_dir = review->agent->options->data_dir;
    if (review->first)
        volume_forget_received(data_dir);
    (void)volume_each(data_dir, review_volume, review, &review->error);
    (void)volume_empty_trash(data_dir, agent_now().wall_ms / 1000, &review->error);
}

static void on_reviewed(void *context)
{
    struct review *review = context;
    if (review->error.code != ERROR_NONE)
        agent_log(review->agent, "%s", review->error.message);
    review->agent->volumes_reviewing = false;
    review->agent->volumes_tidied = true;
    mem_free(review);
}

void claims_review(struct agent *agent)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (agent->volumes_reviewing || now_boot_ms < agent->volumes_boot_ms)
        return;
    struct review *review = MEM_NEW(struct review);
    *review = (struct review){.agent = agent, .first = !agent->volumes_tidied, .error = ERROR_INIT};
    agent->volumes_boot_ms = now_boot_ms + REVIEW_MS;
    agent->volumes_reviewing = jobs_start(agent->jobs, run_review, on_reviewed, review);
    if (!agent->volumes_reviewing)
        mem_free(review);
}
