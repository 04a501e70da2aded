package cluster

import "github.com/tidwall/btree"

// catalogTables holds images, flavors and key pairs.
type catalogTables struct {
	images       btree.Map[ImageID, *Image]
	newestImages index[Image]
	flavors      btree.Map[FlavorID, *Flavor]
	flavorByName btree.Map[string, FlavorID]
	keyPairs     btree.Map[string, *KeyPair] // user, name
}

func (catalogTables) commands() []commandDef {
	return []commandDef{
		op("PutImage", catalogState.saveImage).
			guards(ungated, keepsCopies, noServer),
		op("DeleteImage", catalogState.deleteImage).
			guards(ungated, keepsCopies, noServer),
		op("AddImageNode", catalogState.addImageNode).
			guards(ungated, keepsCopies, noServer),
		op("PutFlavor", catalogState.saveFlavor).
			guards(ungated, keepsCopies, noServer),
		op("DeleteFlavor", catalogState.deleteFlavor).
			guards(ungated, keepsCopies, noServer),
		op("CreateKeyPair", catalogState.createKeyPair).
			guards(ungated, keepsCopies, noServer),
		op("DeleteKeyPair", catalogState.deleteKeyPair).
			guards(ungated, keepsCopies, noServer),
	}
}

func (catalogTables) tables() []tableDef {
	return []tableDef{
		ordered("images by age", func(t *tables) *index[Image] { return &t.newestImages }, imageOrder()),
		stored(12, func(t *tables) *btree.Map[ImageID, *Image] { return &t.images }, catalogState.putImage),
		stored(13, func(t *tables) *btree.Map[FlavorID, *Flavor] { return &t.flavors }, catalogState.putFlavor),
		stored(14, func(t *tables) *btree.Map[string, *KeyPair] { return &t.keyPairs }, catalogState.putKeyPair),
		derived("flavors by name", func(t *tables) *btree.Map[string, FlavorID] { return &t.flavorByName }),
	}
}
