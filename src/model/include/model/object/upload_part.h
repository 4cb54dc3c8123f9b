/* The parts of an upload (docs/adr/0280). */
#ifndef SHOAL_MODEL_OBJECT_UPLOAD_PART_H
#define SHOAL_MODEL_OBJECT_UPLOAD_PART_H

/* An image that is loaded into a namespace under this name goes only to the node's build cache. */
#define MODEL_UPLOAD_PART_IMAGE "localhost/files:upload-part"
#endif
