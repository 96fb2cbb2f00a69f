package vecstore

// DropStoredLists closes the indexes whose lists are stored, and deletes all derived data, some of which is
// damaged. Each index is loaded from its entries at its next use, and maintenance stores its lists again.
func (v *Indexes) DropStoredLists() error {
	defer v.Wake()
	defer v.host.PauseApply()()
	v.Orders.reset()
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, o := range v.mu.open {
		if o.lists == nil {
			continue
		}
		if err := v.discardLocked(o); err != nil {
			return err
		}
	}
	return v.host.Store().DropDerived(v.ctx)
}
