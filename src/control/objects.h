/*
 * The contract of object controllers: small pure functions that look at an object and write others.
 * They run when something changed that matters to the object, and when they asked to. The first
 * live node of the object's chain runs them at once; the others look a second later each, and find
 * nothing to do unless it is dead. So a controller compares what is there with what should be, and
 * writes the difference; to do so twice must do no harm.
 *
 * A controller writes only objects that it made (one that goes back to an earlier template writes
 * that, too). The uid of such an object follows from its owner and its name, so that two nodes that
 * act at once make the same one.
 */
#ifndef SHOAL_CONTROL_OBJECTS_H
#define SHOAL_CONTROL_OBJECTS_H

#include <jansson.h>

#include "control/control.h"
#include "controller.h"
#include "store/objects.h"

/* An object that a controller looks at. Valid until the first write. */
struct autoscalers;
struct object_view {
    const struct store_object *object; /* its current version */
    const struct store *store;
    const struct control *control; /* for the other workloads; NULL in `concerns` */
    struct instant now;
    bool lacks_majority;             /* as in control_view */
    struct autoscalers *autoscalers; /* what this node knows for them (autoscalers.h) */
    /* What is held of it, if it is a workload whose slots are not those of nodes; else NULL. */
    const struct workload_view *workload;
};

/* What a controller may do; the engine's. */
struct object_writer;
/* Writes an object that this one owns: `document` is as a user would write it, without its owner,
 * and is taken. An unchanged one costs nothing. `never_again`: once deleted it is not made anew. */
void object_write(const struct object_writer *writer, json_t *document, bool never_again);
/* Writes an object that nobody owns, so that it may outlive this one; nothing happens if there is
 * one of its name. Its uid follows from its name alone, unless another object has that uid. */
void object_write_once(const struct object_writer *writer, json_t *document);
/* Returns true once the controller has written so many bytes in this call that it should return
 * and ask to be called again. */
bool object_writer_is_spent(const struct object_writer *writer);
/* Tells whoever reads this node's log about the object. */
void object_report(const struct object_writer *writer, const char *message);
/* Makes this object an owner of the one under the key, or no longer. */
void object_own(const struct object_writer *writer, const char *key, bool owns);
/* The run that the controller looks at is sent to its MLflow server, by this node. */
void object_track(const struct object_writer *writer);
/* Submits a write as it is. The controller runs again if it fails. */
void object_submit(const struct object_writer *writer, const struct control_write *write);
void object_delete(const struct object_writer *writer, const char *key);
/* Writes another version of an object that is there, whoever made it. `document`: all of it, made
 * of what was canonical; taken. */
void object_change(const struct object_writer *writer, json_t *document);
/* Takes a finalizer off the object that the controller looks at, which may delete it. */
void object_release(const struct object_writer *writer, const char *finalizer);
/* Keys of the objects that name this one as an owner, by name alone: of an earlier one, too.
 * `visit` must not write. */
void object_each_owned(const struct object_writer *writer,
                       void (*visit)(void *context, const char *key), void *context);

struct object_controller {
    bool (*concerns)(const struct object_view *view);
    /* Returns when to look again if nothing changes; BOOT_MS_NEVER: then there is nothing to do. */
    boot_ms_t (*reconcile)(const struct object_view *view, const struct object_writer *writer);
};

/* What the controller of a Job wrote down: "started" and "ended" (ms), "result" ("": it runs,
 * "Complete", or why it failed), "message" and "images" of its last pod. A new reference; NULL:
 * nothing yet. */
json_t *job_progress(const struct store *store, const struct spec_key *job,
                     const uint8_t uid[static 16]);

/* The same of a PipelineRun: its status, as users see it. */
json_t *pipelinerun_progress(const struct store *store, const struct spec_key *run,
                             const uint8_t uid[static 16]);

/* endings.c: adds the last two of a Job's. */
void ending_write(const struct store *store, const uint8_t workload_uid[static 16], bool succeeded,
                  json_t *document);
/* Adds "messages", what the pods of all indexes wrote that have succeeded so far. */
void endings_write(const struct store *store, const struct spec_key *job,
                   const uint8_t uid[static 16], json_t *document);

extern const struct object_controller object_controller_garbage, object_controller_revisions,
    object_controller_autoscaler, object_controller_job, object_controller_cronjob,
    object_controller_pipeline, object_controller_pipelinerun, object_controller_volumes,
    object_controller_claim_templates, object_controller_rollout, object_controller_canary,
    object_controller_duplicates;

/* Keys of the StatefulSets that may have made the claim for a member: "a-b-c-0" is "a" of "b-c", or
 * "a-b" of "c". They need not exist. */
void claim_templates_each_set(const char *claim_key, void (*visit)(void *context, const char *key),
                              void *context);

#endif
