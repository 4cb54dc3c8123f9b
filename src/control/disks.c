#include "disks.h"

#include <stdio.h>
#include <string.h>

#include "place/eligible.h"
#include "spec/owner.h"
#include "spec/volume.h"

struct search {
    const struct control_view *view;
    struct spec_claim claim;
    struct spec_key key;
    char uid[SPEC_UID_TEXT_BYTES];
    /* The name of the volume that would be provisioned for the PVC. */
    char own_volume[SPEC_NAME_CHARS_MAX + 1];
    uint64_t best_bytes;
    const char *best_key; /* Points into the store. */
    bool class_has_disks; /* Users define the volumes of this class. */
    const char *volume;   /* The volume whose binding `note_holder` searches for. */
    bool is_held;
    size_t read_bytes;
};

static bool note_holder(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct spec_binding binding;
    search->read_bytes += object->body.size_bytes;
    search->is_held =
        spec_binding_read(object->body, &binding) && strcmp(binding.volume, search->volume) == 0;
    return !search->is_held;
}

static bool is_held(struct search *search, const char *volume)
{
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    search->volume = volume;
    search->is_held = false;
    store_each_object(search->view->store, spec_key_prefix(&spec_kind_volumebinding, NULL, prefix),
                      note_holder, search);
    return search->is_held;
}

static bool is_somewhere(const struct control_view *view, const struct spec_disk *disk)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (place_is_chosen(&disk->where, view->members[i].record))
            return true;
    return false;
}

/* A retained volume holds another PVC's data, so it is reused only if the PVC or the volume names
 * the other explicitly. */
static bool is_handed_on(const struct search *search, const struct spec_disk *disk)
{
    return strcmp(disk->name, search->own_volume) != 0 &&
           (search->claim.volume[0] != '\0' || disk->claim_name[0] != '\0');
}

static bool note_disk(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct spec_disk disk;
    search->read_bytes += object->body.size_bytes;
    if (!spec_disk_decode(object->body, &disk))
        return true;
    bool same_class = !disk.is_made && strcmp(disk.class, search->claim.class) == 0;
    search->class_has_disks = search->class_has_disks || (same_class && disk.class[0] != '\0');
    if ((same_class || is_handed_on(search, &disk)) &&
        spec_disk_fits(&disk, &search->claim, &search->key, search->uid) &&
        (search->best_key == NULL || disk.size_bytes < search->best_bytes) &&
        is_somewhere(search->view, &disk) && !is_held(search, disk.name)) {
        search->best_bytes = disk.size_bytes;
        search->best_key = object->key;
    }
    spec_disk_fini(&disk);
    return true;
}

void disk_choose(const struct control_view *view, const struct store_object *claim,
                 struct disk_choice *ret_choice)
{
    struct search search = {.view = view};
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    *ret_choice = (struct disk_choice){.kind = DISK_NONE, .read_bytes = claim->body.size_bytes};
    if (!spec_claim_decode(claim->body, &search.claim) || !spec_key_parse(claim->key, &search.key))
        return;
    if (search.claim.adopts) {
        spec_claim_fini(&search.claim);
        return;
    }
    if (search.claim.source[0] != '\0') {
        ret_choice->kind = DISK_COPY;
        (void)snprintf(ret_choice->source, sizeof(ret_choice->source), "%s", search.claim.source);
        spec_claim_fini(&search.claim);
        return;
    }
    (void)spec_uid_format(claim->uid, search.uid);
    spec_binding_volume_name(claim->uid, search.own_volume);
    store_each_object(view->store, spec_key_prefix(&spec_kind_persistentvolume, NULL, prefix),
                      note_disk, &search);
    ret_choice->read_bytes += search.read_bytes;
    if (search.best_key != NULL) {
        ret_choice->kind = DISK_FOUND;
        ret_choice->object = store_object(view->store, search.best_key);
    } else if (!search.class_has_disks && !search.claim.class_is_empty && !search.claim.selects &&
               search.claim.volume[0] == '\0') {
        ret_choice->kind = DISK_NEW;
        ret_choice->size_bytes = search.claim.size_bytes;
    }
    spec_claim_fini(&search.claim);
}

bool disk_is_at(const struct store_object *disk, const struct wire_member *member)
{
    struct spec_disk decoded;
    bool is_at = spec_disk_decode(disk->body, &decoded) && place_is_chosen(&decoded.where, member);
    spec_disk_fini(&decoded);
    return is_at;
}

bool disk_is_remote(const struct store_object *disk)
{
    struct spec_disk decoded;
    bool is_remote = spec_disk_decode(disk->body, &decoded) && decoded.is_remote;
    spec_disk_fini(&decoded);
    return is_remote;
}
