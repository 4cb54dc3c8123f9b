#include "src/agent/volumes/transfer/move_send.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/stream.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/volume_stream.h"
#include "src/agent/volumes/volume_reservation.h"
#include "tar/tarball.h"
#include "volume/receipt.h"
#include "volume/volume.h"

static int check_data(struct agent *agent, const char *claim_key,
                      const struct model_binding *binding, bool is_moving, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int result = volume_find(agent->options->data_dir, binding->volume, &path)
                     ? pvc_check_owner(agent, claim_key, binding->claim_uid, binding->volume, error)
                     : error_set(error, ERROR_NOT_FOUND, "the data of volume %s is missing on %s",
                                 binding->volume, agent->name);
    if (result == 0 && is_moving && runtime_uses_path(agent->runtime, buf_text(&path)))
        result =
            error_set(error, ERROR_UNAVAILABLE, "a pod on %s still uses the volume", agent->name);
    if (result == 0 && is_moving && volume_is_sealed(agent, claim_key))
        result = error_set(error, ERROR_UNAVAILABLE, "the volume's data is being replaced");
    return result;
}

int volume_send_check(struct agent *agent, const char *claim_key, uint64_t moving_to,
                      uint32_t revision, struct model_binding *ret_binding, struct error *error)
{
    struct bound_pvc bound;
    const struct model_binding *binding = &bound.binding;
    if (agent->closing)
        return error_set(error, ERROR_UNAVAILABLE, "node %s is stopping", agent->name);
    if (!pvc_find(agent, claim_key, &bound))
        return error_set(error, ERROR_NOT_FOUND, "the PVC was not found on node %s", agent->name);
    /* A lower revision may be that of an earlier move to the same node. Its cancellation would
     * start a pod here, but would not fail the destination's compare-and-set. */
    if (moving_to != 0 && (binding->moving_to != moving_to || binding->revision < revision))
        return error_set(error, ERROR_UNAVAILABLE,
                         "node %s does not know about the move of the PVC yet", agent->name);
    if (binding->node != agent->identity.id || binding->promoting)
        return error_set(error, ERROR_UNAVAILABLE, "the data of the PVC is not on node %s",
                         agent->name);
    *ret_binding = *binding;
    return check_data(agent, claim_key, binding, moving_to != 0, error);
}

int volume_send_hand_over(const char *data_dir, const struct model_binding *binding,
                          uint64_t digest, struct error *error)
{
    const struct volume_receipt receipt = {digest, binding->revision,
                                           binding->claim_created_wall_ms};
    if (volume_receipt_write(data_dir, binding->volume, &receipt, error) == 0)
        return 0;
    agent_warn("the move to %s cannot complete: %s", binding->moving_to_name, error->message);
    return -1;
}

/* ---- Streaming the whole volume */

struct packing {
    const char *data_dir;
    struct model_binding binding;
};

static int pack(void *context, int out_fd, const atomic_bool *cancelled, struct error *error)
{
    const struct packing *packing = context;
    uint64_t digest = 0;
    buf_auto_t path = BUF_INIT;
    (void)volume_find(packing->data_dir, packing->binding.volume, &path);
    fd_auto_t fd = open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "volume %s", packing->binding.volume);
    if (dirtree_send(fd, out_fd, &digest, error) < 0)
        return -1;
    return volume_send_hand_over(packing->data_dir, &packing->binding, digest, error);
}

int volume_send_open(void *context, const char *claim, uint64_t to, uint32_t revision,
                     void (*on_more)(void *user), void *user, void **ret_stream,
                     struct error *error)
{
    static const struct volume_producer producer = {.run = pack, .free = mem_free};
    struct agent *agent = context;
    struct packing packing = {.data_dir = agent->options->data_dir};
    if (volume_send_check(agent, claim, to, revision, &packing.binding, error) < 0)
        return -1;
    return volume_stream_open(agent, &producer, mem_dup(&packing, sizeof(packing)), on_more, user,
                              ret_stream, error);
}

/* ---- Exporting the files */

static void log_skipped(void *user, const char *text)
{
    agent_warn("exporting a volume: %s", text);
}

static int pack_archive(void *path, int out_fd, const atomic_bool *cancelled, struct error *error)
{
    return tarball_pack_foreign(out_fd, path, &(struct tarball_notes){.warn = log_skipped}, error);
}

int volume_send_archive(void *context, const char *volume, void (*on_more)(void *user), void *user,
                        void **ret_stream, struct error *error)
{
    static const struct volume_producer producer = {.run = pack_archive, .free = mem_free};
    struct agent *agent = context;
    buf_auto_t path = BUF_INIT;
    if (!volume_find(agent->options->data_dir, volume, &path))
        return error_set(error, ERROR_NOT_FOUND, "node %s has no such volume", agent->name);
    return volume_stream_open(agent, &producer, mem_strdup(buf_text(&path)), on_more, user,
                              ret_stream, error);
}

/* ---- After the move */

bool volume_send_has_moved(const struct agent *agent, const char *volume)
{
    struct volume_receipt receipt;
    struct model_binding binding, proof = {.node = 0};
    size_t count = 0; /* Of the bindings that name the volume. */
    if (volume_receipt_read(agent->options->data_dir, volume, &receipt, &ERROR_INIT) <= 0)
        return false;
    CORE_OBJECTS_FOREACH (object, agent->core, MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL))
        if (MODEL_BINDING_OF(object, &binding) && string_equal(binding.volume, volume)) {
            proof = binding;
            count++;
        }
    return count == 1 && model_binding_confirms_move(&proof, agent->identity.id, receipt.revision,
                                                     receipt.digest);
}
