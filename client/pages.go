package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/goccy/go-json" // It decodes a long list four times as fast as encoding/json.
	"github.com/gophercloud/gophercloud/v2"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Pages reads a whole list, or fails. read returns the page at a position, and the position of the
// next page. The position of the first page, and the one after the last page, is "".
func Pages[T any](read func(at string) (page []T, next string, err error)) (all []T, _ error) {
	seen := map[string]bool{}
	for at := ""; !seen[at]; {
		seen[at] = true
		page, next, err := read(at)
		if at != "" && IsMissing(err) { // A 404 for a deleted marker must not pass for a missing list.
			return nil, fmt.Errorf("after %d items: %v", len(all), err)
		} else if err != nil {
			return nil, err
		}
		all, at = append(all, page...), next
		if at == "" {
			return all, nil
		}
	}
	return nil, errors.New("its pages lead in a circle")
}

// List reads all pages of a service's list, whose items are below key. path may have a query of its own.
func List[T any](ctx context.Context, s Service, path, key string, query url.Values) ([]T, error) {
	path, fixed, _ := strings.Cut(path, "?")
	first := strings.Trim(fixed+"&"+query.Encode(), "&")
	return Pages(func(at string) ([]T, string, error) {
		items, others, err := getPage[T](ctx, s, strings.TrimSuffix(path+"?"+cmp.Or(at, first), "?"), key)
		return items, nextQuery(others, key), err
	})
}

// getPage is decodePage for the answer to a GET. gophercloud does not see an answer that breaks off
// here, so the provider is asked whether to repeat the request.
func getPage[T any](ctx context.Context, s Service, path, key string) ([]T, map[string]json.RawMessage, error) {
	api, err := s.Client()
	if err != nil {
		return nil, nil, err
	}
	address := api.ServiceURL(path)
	opts := &gophercloud.RequestOpts{KeepResponseBody: true, OkCodes: []int{http.StatusOK}}
	for failures := uint(1); ; failures++ {
		res, err := api.Request(ctx, http.MethodGet, address, opts)
		if err != nil {
			return nil, nil, Explain(err)
		}
		var items []T // Those of a broken answer would mix with the next.
		others, err := decodePage(res.Body, key, &items)
		res.Body.Close()
		if err == nil || api.RetryFunc == nil {
			return items, others, err
		}
		if err := api.RetryFunc(ctx, http.MethodGet, address, opts, err, failures); err != nil {
			return nil, nil, err
		}
	}
}

// decodePage decodes the member key of a JSON object into items, and returns the other members. The
// items can be megabytes, so they are not read as a json.RawMessage first.
func decodePage(body io.Reader, key string, items any) (map[string]json.RawMessage, error) {
	d, others, found := json.NewDecoder(body), map[string]json.RawMessage{}, false
	start, err := d.Token()
	for err == nil && start == json.Delim('{') && d.More() {
		var name json.Token
		if name, err = d.Token(); err == nil && name == key {
			found, err = true, d.Decode(items)
		} else if err == nil {
			var value json.RawMessage
			err = d.Decode(&value)
			others[fmt.Sprint(name)] = value
		}
	}
	if err == nil && !found {
		err = fmt.Errorf("the answer has no list of %s", key)
	} else if err == nil {
		_, err = d.Token() // Without its end, the page may lack its link to the next.
	}
	_, _ = io.Copy(io.Discard, body) // The connection can then be used again.
	return others, err
}

// nextQuery returns the query of the link to the next page of a list, or "" on the last page.
// Glance has that link in "next", Keystone in "links", and the other services in KEY_links.
func nextQuery(page map[string]json.RawMessage, key string) string {
	var links []struct{ Rel, Href string }
	var keystone struct{ Next string }
	var next string
	// The forms that a service does not use are absent, and fail to decode.
	_ = json.Unmarshal(page["next"], &next)
	_ = json.Unmarshal(page["links"], &keystone)
	_ = json.Unmarshal(page[key+"_links"], &links)
	for _, link := range links {
		if link.Rel == "next" {
			next = link.Href
		}
	}
	_, query, _ := strings.Cut(cmp.Or(next, keystone.Next), "?")
	return query
}

// ListInstances reads all pages of the list of servers in /cluster/v1.
func (c *Cloud) ListInstances(ctx context.Context, query url.Values) ([]clusterapi.ListedInstance, error) {
	const pageSize = 1000
	l, err := c.Cluster()
	if err != nil {
		return nil, err
	}
	route, read := clusterapi.ListInstances.WithQuery(query).With("limit", pageSize), 0
	all, err := Pages(func(string) (_ []clusterapi.ListedInstance, next string, _ error) {
		page, err := Call(ctx, l, route.With("offset", read))
		read += len(page.Instances)
		if len(page.Instances) == pageSize {
			next = strconv.Itoa(read)
		}
		return page.Instances, next, err
	})
	return all, Doing("list servers", err)
}
