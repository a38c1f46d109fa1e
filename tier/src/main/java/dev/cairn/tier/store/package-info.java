/// What a tier keeps in its bucket. Nothing here knows a volume.
///
/// Start at [ObjectStore]; [S3Store] is the real one. [Catalogue] and [CatalogueTree] are what the bucket knows of the volume's tree. What is
/// in the bucket is described in docs/internals/tier.md.
package dev.cairn.tier.store;
