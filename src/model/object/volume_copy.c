#include "model/object/volume_copy.h"

static bool is_newer_copy(const struct model_copy *a, const struct model_copy *b)
{
    if (a->epoch != b->epoch)
        return a->epoch > b->epoch;
    if (a->is_complete || b->is_complete)
        return !b->is_complete;
    return a->position > b->position;
}

enum model_copy_rank model_copy_choose(struct model_copy_choice *choice, struct model_copy copy)
{
    const bool is_newest = is_newer_copy(&copy, &choice->newest);
    const bool is_chosen =
        copy.is_usable && (!choice->chosen.is_usable || is_newer_copy(&copy, &choice->chosen));
    if (is_newest)
        choice->newest = copy;
    if (is_chosen)
        choice->chosen = copy;
    choice->passes_over = is_newer_copy(&choice->newest, &choice->chosen);
    return is_chosen ? MODEL_COPY_CHOSEN : is_newest ? MODEL_COPY_NEWER : MODEL_COPY_IGNORED;
}
