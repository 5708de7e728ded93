package http

import "net/http"

// routeDisabledConsole names the setting at the console's addresses.
func (g *Gateway) routeDisabledConsole() {
	for _, pattern := range []string{"GET /{$}", "GET /ui", "GET /ui/"} {
		g.routes.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "Whippet's console is disabled on this node. To enable it, set http.web_ui = true in the configuration file, "+
				"or WHIPPET_HTTP_WEB_UI=true, and restart the node.", http.StatusNotFound)
		})
	}
}
