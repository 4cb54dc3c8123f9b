/* What `shoal run` records on its Job, and how its workspace is read (docs/adr/0315). */
#ifndef SHOAL_MODEL_OBJECT_WORKSPACE_H
#define SHOAL_MODEL_OBJECT_WORKSPACE_H

#define MODEL_LABEL_RUN_JOB          "shoal.dev/run" /* "true" */
#define MODEL_ANNOTATION_RUN_COMMAND "shoal.dev/run-command"
#define MODEL_ANNOTATION_RUN_COMMIT  "shoal.dev/run-commit"
#define MODEL_ANNOTATION_RUN_USER    "shoal.dev/run-user" /* As the client states it. */
/* On the PVC of a workspace: a hash of the list of files that it had when all had come back. */
#define MODEL_ANNOTATION_RUN_RETURNED "shoal.dev/run-returned"

/* The name of the volume in the pod template. The PVC of each rank is "workspace-JOB-INDEX". */
#define MODEL_WORKSPACE_VOLUME "workspace"
/* Starts the names of the images with the files that a run is sent. */
#define MODEL_WORKSPACE_IMAGE "localhost/files/run"
/* The node's own directory in a volume that it has copied files into. */
#define MODEL_WORKSPACE_STATE ".shoal-files"

#define MODEL_VOLUME_FILES_PATH "/shoal/v1/volumes/files"
/* That path fails with this message for a volume that no node stores itself. */
#define MODEL_VOLUME_NEEDS_POD "no node stores this volume, so only a pod can read it"
/* The container of the pod with which `shoal cp` then reads it. */
#define MODEL_VOLUME_READER "volume-reader"

#endif
