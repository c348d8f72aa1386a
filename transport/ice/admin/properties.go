package admin

import (
	"context"
	"errors"
	"maps"
	"strings"

	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

type properties map[string]string

var propertiesType = newInterface("::Ice::PropertiesAdmin", map[string]server.Operation[properties]{
	"getProperty":            {Do: properties.get},
	"getPropertiesForPrefix": {Do: properties.getForPrefix},
	"setProperties":          {Do: properties.set},
})

func (p properties) get(_ context.Context, c *server.Call) error {
	c.Out = proto.AppendString(c.Out, p[c.In.String()])
	return c.In.Finish()
}

func (p properties) getForPrefix(_ context.Context, c *server.Call) error {
	prefix, found := c.In.String(), maps.Clone(p)
	maps.DeleteFunc(found, func(name, _ string) bool { return !strings.HasPrefix(name, prefix) })
	c.Out = proto.AppendStringDict(c.Out, found)
	return c.In.Finish()
}

func (properties) set(context.Context, *server.Call) error {
	return errors.New("floe's properties are read-only; change the configuration and restart the server")
}
