/* The limit on the concurrent Ingress requests of each pod of a Service (docs/adr/0278). */
#ifndef SHOAL_MODEL_OBJECT_CONCURRENCY_H
#define SHOAL_MODEL_OBJECT_CONCURRENCY_H

#define MODEL_ANNOTATION_MAX_REQUESTS "shoal.dev/max-concurrent-requests"
#define MODEL_CONCURRENT_REQUESTS_MAX 1000

#endif
