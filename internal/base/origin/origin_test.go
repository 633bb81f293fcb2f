package origin

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheck(t *testing.T) {
	require.NoError(t, Check("https://shop.example", "https://shop.example:80", "http://127.0.0.1:65535", "http://[::1]:8080"))
	require.NoError(t, Check("capacitor://localhost", "tauri://localhost:80", "chrome-extension://abcdef"))
	for _, bad := range []string{
		"://a", "1a://a", "App://a", "app://", "app://a/",
		"", "*", "null", "shop.example", "https://", "file://a", "https://*.example", "https://Shop.example", "https://ü.example",
		"https://a/", "https://a?b", "https://b@a", "https://a,https://b", "https://a\n",
		"https://a:443", "http://a:80", "http://a:", "http://a:081", "http://a:65536", "http://a:99999999999999999999",
	} {
		require.Error(t, Check("https://shop.example", bad), bad)
	}
}
