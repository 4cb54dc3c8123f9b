#include "claims.h"

#include <string.h>

#include "base/jsontext.h"
#include "base/memory.h"
#include "jobs.h"
#include "spec/canonical.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "spec/podsecurity.h"
#include "spec/stored.h"
#include "spec/volume.h"
#include "volume/manifest.h"
#include "volume/receipt.h"
#include "volume/volume.h"
#include "volumereview.h"

/* ---- cluster state */

static json_t *read_object(const struct agent *agent, const char *key,
                           struct brain_object *ret_object)
{
    return brain_object(agent->brain, key, ret_object)
               ? spec_stored_parse(ret_object->body.data, ret_object->body.size_bytes)
               : NULL;
}

bool claims_find(const struct agent *agent, const char *claim_key, struct bound_claim *ret_bound)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX];
    struct brain_object object;
    if (!brain_object(agent->brain, claim_key, &ret_bound->claim) ||
        !spec_binding_key(claim_key, ret_bound->claim.uid, key) ||
        !brain_object(agent->brain, key, &object))
        return false;
    ret_bound->bound_wall_ms = object.created_wall_ms;
    ret_bound->version = object.version;
    return spec_binding_read(object.body, &ret_bound->binding);
}

bool claims_of_binding(const struct agent *agent, const struct brain_object *binding,
                       struct bound_claim *ret_bound)
{
    struct spec_owner owners[SPEC_OWNERS_MAX];
    return spec_owners_of(binding->body, owners) > 0 &&
           claims_find(agent, owners[0].key, ret_bound) &&
           memcmp(ret_bound->claim.uid, owners[0].uid, sizeof(owners[0].uid)) == 0;
}

bool claims_names_this_host(const struct agent *agent, const struct spec_binding *binding)
{
    return strncmp(binding->node_name, agent->name, sizeof(binding->node_name) - 1) == 0;
}

bool claims_is_inherited(const struct agent *agent, const struct bound_claim *bound)
{
    char own[SPEC_NAME_CHARS_MAX + 1];
    const struct instant now = agent_now();
    spec_binding_volume_name(bound->binding.claim_uid, own);
    if (bound->binding.node != agent->identity.id || strcmp(bound->binding.volume, own) != 0)
        return false;
    /* Both comparisons must hold, because the clock may have been set in either direction. */
    bool is_older = bound->bound_wall_ms < agent->restored_at.wall_ms &&
                    bound->bound_wall_ms + (now.boot_ms - agent->restored_at.boot_ms) < now.wall_ms;
    bool was_forgotten =
        bound->version.node == agent->identity.id && bound->version.hlc > agent->restored_hlc;
    return bound->binding.moved_from != 0 ||
           (is_older && (agent->volumes_unrecorded || was_forgotten));
}

/* Returns {"server", "path", "options"}, with the options formatted for mount(2). */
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

json_t *claims_described_data(const struct agent *agent, const char *name, struct error *error)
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
        (void)error_set(error, ERROR_DENIED,
                        "node %s forbids hostPath, which persistentvolume %s requires", agent->name,
                        name);
    json_decref(volume);
    if (error->code == ERROR_NONE)
        return data;
    json_decref(data);
    return NULL;
}

/* The UID of a StatefulSet's claim is a hash of its key, which another namespace can match on
 * purpose. So the volume's name does not prove whose data it is. */
int claims_check_owner(const struct agent *agent, const char *claim_key,
                       const uint8_t claim_uid[static 16], const char *volume, struct error *error)
{
    char own[SPEC_NAME_CHARS_MAX + 1];
    struct volume_manifest manifest;
    spec_binding_volume_name(claim_uid, own);
    if (strcmp(volume, own) != 0)
        return 0;
    volume_manifest_read(agent->options->data_dir, volume, &manifest);
    if (manifest.claim[0] == '\0' || strcmp(manifest.claim, claim_key) == 0)
        return 0;
    return error_set(error, ERROR_DENIED,
                     "volume %s holds the data of another claim; delete this claim to get a new "
                     "volume",
                     volume);
}

json_t *claims_data(const struct agent *agent, const char *claim_key,
                    const struct spec_binding *binding, struct error *error)
{
    char own[SPEC_NAME_CHARS_MAX + 1];
    struct buf path = BUF_INIT;
    json_t *text = NULL;
    spec_binding_volume_name(binding->claim_uid, own);
    if (claims_check_owner(agent, claim_key, binding->claim_uid, binding->volume, error) < 0)
        return NULL;
    if (volume_find(agent->options->data_dir, binding->volume, &path)) {
        /* The PVC's own volume, or one retained from an earlier PVC. */
        text = json_string(buf_text(&path));
    } else if (strcmp(binding->volume, own) != 0) {
        text = claims_described_data(agent, binding->volume, error);
        if (text == NULL && error->code == ERROR_NONE)
            (void)error_set(error, ERROR_NOT_FOUND,
                            volume_was_made(agent->options->data_dir, binding->volume)
                                ? VOLUME_MISSING
                                : "persistentvolume \"%s\" not found",
                            binding->volume);
    }
    buf_fini(&path);
    return text;
}

/* ---- creating a volume */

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
    if (made && !agent->closing) {
        pods_try_waiting(agent);
        volumereview_soon(agent); /* Completes the manifest. */
    }
}

/* Creates one volume at a time, since each takes only milliseconds. */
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
                     failed ? agent->volume_error : "the volume is being created");
}

/* ---- a pod's PVCs */

static int read_claim(struct agent *agent, const struct spec_pod *spec, const char *name,
                      json_t *claims, struct error *error)
{
    struct spec_key key;
    char claim_key[SPEC_KEY_TEXT_BYTES_MAX];
    struct bound_claim bound;
    const struct spec_binding *binding = &bound.binding;
    if (!spec_key_set(&key, SPEC_KIND_PERSISTENTVOLUMECLAIM, spec->namespace_name, name) ||
        !brain_object(agent->brain, spec_key_format(&key, claim_key), &bound.claim))
        return error_set(error, ERROR_NOT_FOUND, "persistentvolumeclaim \"%s\" not found", name);
    if (!claims_find(agent, claim_key, &bound) ||
        (binding->node != agent->identity.id && !binding->anywhere))
        return error_set(error, ERROR_CONFLICT, "the data of claim \"%s\" is not on this node",
                         name);
    if (binding->moving_to != 0)
        return error_set(error, ERROR_CONFLICT, "the data of claim \"%s\" is being moved to %s",
                         name, binding->moving_to_name);
    if (volume_receipt_revoke(agent->options->data_dir, binding->volume, error) < 0)
        return -1;
    json_t *text = claims_data(agent, claim_key, binding, error);
    if (text == NULL && error->code == ERROR_NONE && claims_is_inherited(agent, &bound))
        return error_set(error, ERROR_UNAVAILABLE, VOLUME_MISSING, binding->volume);
    if (text == NULL && error->code == ERROR_NONE)
        (void)begin_making(agent, claim_key, binding, error);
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
