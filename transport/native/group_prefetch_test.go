package native

func (c *groupCluster) setPrefetch(int) {}
