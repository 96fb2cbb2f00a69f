package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/tmc/langchaingo/embeddings"
	"github.com/tmc/langchaingo/schema"
	"github.com/tmc/langchaingo/vectorstores"
	"github.com/tmc/langchaingo/vectorstores/pgvector"
)

// countVowels embeds texts in five dimensions, without a model.
func countVowels(_ context.Context, texts []string) ([][]float32, error) {
	out := make([][]float32, len(texts))
	for i, text := range texts {
		for _, vowel := range "aeiou" {
			out[i] = append(out[i], float32(strings.Count(text, string(vowel))))
		}
	}
	return out, nil
}

// langchainDay runs langchaingo's pgvector store, which creates its own tables and index.
func langchainDay(ctx context.Context, url string) (core []part, vector part) {
	open := func(collection string, fresh bool) pgvector.Store {
		return get(pgvector.New(ctx, pgvector.WithConnectionURL(url), pgvector.WithCollectionName(collection),
			pgvector.WithEmbedder(get(embeddings.NewEmbedder(embeddings.EmbedderClientFunc(countVowels)))),
			pgvector.WithPreDeleteCollection(fresh), pgvector.WithCollectionMetadata(map[string]any{"about": collection}),
			pgvector.WithVectorDimensions(5), pgvector.WithHNSWIndex(16, 64, "vector_cosine_ops")))
	}
	add := func(store pgvector.Store, texts ...string) {
		var docs []schema.Document
		for i, text := range texts {
			docs = append(docs, schema.Document{PageContent: text, Metadata: map[string]any{"shelf": fmt.Sprint(i % 2)}})
		}
		say("added", len(get(store.AddDocuments(ctx, docs))))
	}
	search := func(title string, store pgvector.Store, options ...vectorstores.Option) {
		say(title)
		for _, doc := range get(store.SimilaritySearch(ctx, "a papaya, please", 3, options...)) {
			say(" ", doc.PageContent, doc.Metadata, fmt.Sprintf("%.3f", doc.Score))
		}
	}
	return nil, part{"vector", func() {
		fruit, tools := open("fruit", false), open("tools", false)
		add(fruit, "banana", "apple", "orange", "melon", "kiwi", "pineapple")
		add(tools, "hammer", "saw", "chisel")
		search("nearest", fruit)
		search("filtered", fruit, vectorstores.WithFilters(map[string]any{"shelf": "1"}))
		search("above a score", fruit, vectorstores.WithScoreThreshold(0.9))
		search("another collection", fruit, vectorstores.WithNameSpace("tools"))
		search("reopened", open("fruit", false))
		search("emptied", open("fruit", true))
		say("left", len(get(tools.Search(ctx, 10))))
		must(tools.DropTables(ctx))
	}}
}
