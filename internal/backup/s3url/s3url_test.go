package s3url

import (
	"strings"
	"testing"
)

// Nothing here connects to the hosts that it names.
func TestNormalize_ReadsTheUsualSpellings(t *testing.T) {
	const plain = "https://s3.example/bucket/site"
	for _, c := range []struct {
		text    string
		virtual bool
		want    Location
	}{
		{plain, false, Location{plain, false}},
		{" " + plain + " \r\n", false, Location{plain, false}},
		{"s3:" + plain, false, Location{plain, false}},
		{"s3://s3.example/bucket/site", false, Location{plain, false}},
		{"s3:s3.example/bucket/site", false, Location{plain, false}},
		{"s3.example/bucket/site", false, Location{plain, false}},
		{"s3:9000/bucket", false, Location{"https://s3:9000/bucket", false}},
		{"s3:http://nas:9000/bucket", false, Location{"http://nas:9000/bucket", false}},
		{Escape(plain + " "), false, Location{plain + "%20", false}},
		{"https://my.bucket.s3.eu-west-1.amazonaws.com/site", false, Location{"https://s3.eu-west-1.amazonaws.com/my.bucket/site", false}},
		{"https://bucket.s3.amazonaws.com", false, Location{"https://s3.amazonaws.com/bucket", false}},
		{"https://bucket.fra1.digitaloceanspaces.com", false, Location{"https://fra1.digitaloceanspaces.com/bucket", false}},
		{"https://s3.us-west-004.backblazeb2.com/bucket", false, Location{"https://s3.us-west-004.backblazeb2.com/bucket", false}},
		{"https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com/data", false, Location{"https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com/data", false}},
		{"https://bucket.oss-cn-beijing.aliyuncs.com/site", false, Location{"https://bucket.oss-cn-beijing.aliyuncs.com/site", true}},
		{"https://s3.oss-cn-beijing.aliyuncs.com/bucket", true, Location{"https://bucket.s3.oss-cn-beijing.aliyuncs.com", true}},
		{"https://bucket.store.example/site", true, Location{"https://bucket.store.example/site", true}},
		{plain, true, Location{"https://bucket.s3.example/site", true}},
	} {
		got, err := Normalize(c.text, c.virtual)
		if err != nil || got != c.want {
			t.Errorf("%q gives %+v, %v; want %+v", c.text, got, err, c.want)
		}
		if again, err := Normalize(got.URL, got.VirtualHosted); err != nil || again != got {
			t.Errorf("%+v becomes %+v, %v", got, again, err)
		}
	}
	for text, want := range map[string]string{
		"s3://secret/prefix": "names no host", "": "names no host", "ftp://host/secret": "http://",
		"https://secret.dot.oss-cn-beijing.aliyuncs.com": "no dot",
	} {
		if _, err := Normalize(text, false); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q gives %v, want %q", text, err, want)
		}
	}
}
