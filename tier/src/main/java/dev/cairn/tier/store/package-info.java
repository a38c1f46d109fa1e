/// What a tier keeps in its bucket. Nothing here knows a volume.
///
/// Start at [ObjectStore]. [Stores] puts one together from three layers:
///
///     CompressedStore -> EncryptedStore -> S3Store or DirectoryStore
///
/// [Catalogue] and [CatalogueTree] are what the bucket knows of the volume's tree. docs/design/tier.md describes what is in the bucket.
package dev.cairn.tier.store;
