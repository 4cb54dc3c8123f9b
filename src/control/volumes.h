/* Where PersistentVolumeClaims let pods run, and how claims are bound. */
#ifndef SHOAL_CONTROL_VOLUMES_H
#define SHOAL_CONTROL_VOLUMES_H

#include "base/buf.h"
#include "control/control.h"
#include "spec/volume.h"
#include "spec/workload.h"
#include "store/objects.h"

struct control_workload;
struct control_pod;
struct scene;

/* The claim `index` of the slot's pod; NULL: there is none of its name. */
const struct store_object *volumes_claim(const struct control_view *view,
                                         const struct spec_workload *spec, size_t index,
                                         uint32_t ordinal);
/* False: it is not bound yet. */
bool volumes_binding(const struct control_view *view, const struct store_object *claim,
                     struct spec_binding *ret_binding);

/* What the claims of one slot's pod say of the nodes. */
struct volumes_place {
    bool nowhere;                    /* a claim is missing, or two are on different machines */
    uint64_t node;                   /* it has the data of some claim; 0: no claim is bound yet */
    uint64_t size_bytes;             /* of the largest claim that is not */
    const struct store_object *disk; /* a PersistentVolume that one will get; NULL: none */
    size_t read_bytes;               /* of the objects that were decoded to find this out */
    char reason[PLACE_REASON_BYTES]; /* with `nowhere` or `node`: why not elsewhere */
};
/* O(claims * log objects). */
void volumes_place(const struct control_view *view, const struct spec_workload *spec,
                   uint32_t ordinal, struct volumes_place *ret_place);
/* False, and why: the pod cannot run on that node. */
bool volumes_allow(const struct volumes_place *place, const struct wire_member *member,
                   char reason[static PLACE_REASON_BYTES]);
/* The data of its claims binds the pod to one machine, or is not bound yet. */
bool volumes_hold(const struct control_view *view, const struct spec_workload *spec,
                  uint32_t ordinal);
/* Appends why no node can have the slot's pod because of its claims. False: some may. */
bool volumes_why(const struct control_view *view, const struct spec_workload *spec,
                 uint32_t ordinal, struct buf *why);

/* ---- bindings.c */
/* True: all claims of the pod are bound to this node. Otherwise it binds them, and the workload is
 * due when that goes on; or the pod was stopped, because a claim is another node's. */
bool volumes_ready(const struct scene *scene, struct control_workload *workload,
                   struct control_pod *pod, const struct spec_workload *spec);
void volumes_fini(struct control *control);

#endif
