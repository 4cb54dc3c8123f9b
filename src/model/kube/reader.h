/* The one decoder of all generated types. */
#ifndef SHOAL_MODEL_KUBE_READER_H
#define SHOAL_MODEL_KUBE_READER_H

#include "model/kube/value.h"

/* Any message. */
struct __attribute__((may_alias)) kube_message {
    KUBE_HEADER;
};

/* Fills `ret_message`, which has the layout's size. It borrows from `text` and `arena`. */
void kube_read(const struct kube_layout *layout, struct bytes text, struct model_arena *arena,
               struct kube_message *ret_message);

#endif
