/* Decodes PVCs and PersistentVolumes, and decides which can bind (spec/volume.h). */
#include <string.h>

#include "decode.h"
#include "json.h"
#include "schema.h"
#include "spec/field.h"
#include "spec/stored.h"
#include "spec/volume.h"

static json_t *begin(struct bytes canonical, struct spec_decoder *ret_decoder)
{
    *ret_decoder = (struct spec_decoder){.wrong = ""};
    spec_json_prepare();
    return spec_stored_parse(canonical.data, canonical.size_bytes);
}

static spec_access_modes_t decode_modes(const json_t *spec)
{
    const json_t *list = json_object_get(spec, "accessModes");
    spec_access_modes_t modes = 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        for (uint32_t mode = 0; spec_access_modes[mode] != NULL; mode++) {
            const char *text = json_string_value(json_array_get(list, i));
            if (text != NULL && strcmp(text, spec_access_modes[mode]) == 0)
                modes |= UINT32_C(1) << mode;
        }
    return modes;
}

spec_access_modes_t spec_claim_modes(struct bytes canonical)
{
    json_t *json = spec_stored_parse(canonical.data, canonical.size_bytes);
    spec_access_modes_t modes = decode_modes(json_object_get(json, "spec"));
    json_decref(json);
    return modes;
}

bool spec_claim_decode(struct bytes canonical, struct spec_claim *ret_claim)
{
    struct spec_decoder decoder;
    struct error ignored = ERROR_INIT;
    json_t *json = begin(canonical, &decoder);
    const json_t *spec = spec_decode_object(&decoder, json, "spec");
    const json_t *selector = spec_decode_object(&decoder, spec, "selector");
    const json_t *source = spec_decode_object(&decoder, spec, "dataSource");
    if (source == NULL)
        source = spec_decode_object(&decoder, spec, "dataSourceRef");
    *ret_claim = (struct spec_claim){
        .size_bytes = spec_decode_whole(&decoder, field_at(spec, "resources.requests"), "storage"),
        .modes = decode_modes(spec),
        .class = spec_decode_text(&decoder, spec, "storageClassName"),
        .volume = spec_decode_text(&decoder, spec, "volumeName"),
        .source = spec_decode_text(&decoder, source, "name"),
        .adopts = json_object_get(field_at(json, "metadata.annotations"),
                                  SPEC_ANNOTATION_ADOPTING) != NULL,
        .selects = selector != NULL,
        .selector = spec_decode_selector(&decoder, spec, "selector"),
    };
    ret_claim->class_is_empty =
        json_object_get(spec, "storageClassName") != NULL && ret_claim->class[0] == '\0';
    json_decref(json);
    if (spec_decode_end(&decoder, &ignored) < 0) {
        *ret_claim = (struct spec_claim){.memory = NULL};
        return false;
    }
    ret_claim->memory = decoder.arena.chunks;
    return true;
}

void spec_claim_fini(struct spec_claim *claim)
{
    spec_arena_free(claim->memory);
    *claim = (struct spec_claim){.memory = NULL};
}

/* Decodes the volume's nodeAffinity by wrapping it as the equivalent pod affinity field. */
static void decode_where(struct spec_decoder *decoder, const json_t *spec, struct spec_disk *disk)
{
    json_t *required = field_at(spec, "nodeAffinity.required");
    if (required == NULL)
        return;
    json_t *pod =
        spec_json_made(json_pack("{s:{s:{s:O}}}", "affinity", "nodeAffinity",
                                 "requiredDuringSchedulingIgnoredDuringExecution", required));
    spec_decode_affinity(decoder, pod, &disk->where);
    json_decref(pod);
}

bool spec_disk_decode(struct bytes canonical, struct spec_disk *ret_disk)
{
    struct spec_decoder decoder;
    struct error ignored = ERROR_INIT;
    json_t *json = begin(canonical, &decoder);
    const json_t *metadata = spec_decode_object(&decoder, json, "metadata");
    const json_t *spec = spec_decode_object(&decoder, json, "spec");
    const json_t *claim = spec_decode_object(&decoder, spec, "claimRef");
    *ret_disk = (struct spec_disk){
        .name = spec_decode_text(&decoder, metadata, "name"),
        .size_bytes =
            spec_decode_whole(&decoder, spec_decode_object(&decoder, spec, "capacity"), "storage"),
        .modes = decode_modes(spec),
        .class = spec_decode_text(&decoder, spec, "storageClassName"),
        .labels = spec_decode_pairs(&decoder, metadata, "labels"),
        .is_made = json_object_get(spec, "csi") != NULL,
        .is_remote = json_object_get(spec, "nfs") != NULL,
        .claim_namespace = spec_decode_text(&decoder, claim, "namespace"),
        .claim_name = spec_decode_text(&decoder, claim, "name"),
        .claim_uid = spec_decode_text(&decoder, claim, "uid"),
    };
    decode_where(&decoder, spec, ret_disk);
    json_decref(json);
    if (spec_decode_end(&decoder, &ignored) < 0) {
        *ret_disk = (struct spec_disk){.memory = NULL};
        return false;
    }
    ret_disk->memory = decoder.arena.chunks;
    return true;
}

void spec_disk_fini(struct spec_disk *disk)
{
    spec_arena_free(disk->memory);
    *disk = (struct spec_disk){.memory = NULL};
}

static bool is_kept_for(const struct spec_disk *disk, const struct spec_key *key, const char *uid)
{
    bool same_namespace = strcmp(disk->claim_namespace, key->namespace_name) == 0;
    if (disk->claim_name[0] == '\0')
        return same_namespace || disk->claim_namespace[0] == '\0';
    return same_namespace && strcmp(disk->claim_name, key->name) == 0 &&
           (disk->claim_uid[0] == '\0' || strcmp(disk->claim_uid, uid) == 0);
}

bool spec_disk_fits(const struct spec_disk *disk, const struct spec_claim *claim,
                    const struct spec_key *key, const char *uid)
{
    bool named = claim->volume[0] != '\0';
    return is_kept_for(disk, key, uid) && (!named || strcmp(claim->volume, disk->name) == 0) &&
           strcmp(claim->class, disk->class) == 0 && claim->size_bytes <= disk->size_bytes &&
           (claim->modes & ~disk->modes) == 0 &&
           (!claim->selects || spec_selector_matches(&claim->selector, &disk->labels));
}
