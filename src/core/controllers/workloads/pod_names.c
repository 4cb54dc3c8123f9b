/* Builds the names of pods. */
#include "src/core/controllers/workloads/controller.h"

void name_prefix(const struct model_workload *spec, size_t more_chars, struct buf *name)
{
    buf_append(name, spec->name, model_revision_prefix(spec->name, more_chars));
}

void name_suffix(const uint8_t uid[static 16], struct buf *name)
{
    /* The same alphabet as in `model_revision_hash`. */
    static const char alphabet[] = "bcdfghjklmnpqrstvwxz2456789";
    buf_append_byte(name, '-');
    for (int i = 0; i < NAME_SUFFIX_CHARS - 1; i++)
        buf_append_byte(name, (uint8_t)alphabet[uid[i] % (sizeof(alphabet) - 1)]);
}

void name_from_template(const struct model_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name)
{
    model_revision_name(model_kind_info(spec->kind), spec->name, spec->template_hash, name);
    name_suffix(uid, name);
}

void name_from_workload(const struct model_workload *spec, uint32_t ordinal,
                        const uint8_t uid[static 16], struct buf *name)
{
    name_prefix(spec, NAME_SUFFIX_CHARS, name);
    name_suffix(uid, name);
}
