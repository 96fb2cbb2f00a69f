package main

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"time"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

// Customer, Purchase and Label are GORM's models: one to many, and many to many.
type Customer struct {
	gorm.Model
	Name      string `gorm:"size:40;not null;index"`
	Email     *string
	Credit    float64 `gorm:"type:numeric(12,2);default:0;check:credit >= 0"`
	Born      *time.Time
	OK        bool   `gorm:"default:true;column:ok"`
	Extra     string `gorm:"type:jsonb;default:'{}'"`
	Purchases []Purchase
}

type Purchase struct {
	ID         uint
	CustomerID uint `gorm:"index"`
	What       string
	Amount     int64
	Labels     []Label `gorm:"many2many:purchase_labels"`
}

type Label struct {
	ID   uint
	Name string
}

type gormClient struct {
	ctx context.Context
	db  *gorm.DB
}

func gormDay(ctx context.Context, url string) ([]part, part) {
	db := get(gorm.Open(postgres.Open(url), &gorm.Config{
		Logger: logger.Discard, TranslateError: true, DisableForeignKeyConstraintWhenMigrating: !foreignKeys,
		NowFunc: func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) },
	}))
	c := &gormClient{ctx, db.WithContext(ctx)}
	return []part{{"schema", c.schema}, {"crud", c.crud}, {"transactions", c.transactions}, {"errors", c.errors}}, part{"vector", c.vector}
}

func (c *gormClient) schema() {
	models := []any{&Customer{}, &Label{}, &Purchase{}}
	must(c.db.AutoMigrate(models...))
	must(c.db.AutoMigrate(models...)) // finds all there
	m := c.db.Migrator()
	tables := get(m.GetTables())
	sort.Strings(tables)
	say("tables", tables)
	say("has", m.HasTable(&Customer{}), m.HasColumn(&Customer{}, "name"), m.HasColumn(&Customer{}, "nothing"), m.HasIndex(&Customer{}, "Name"), m.HasConstraint(&Customer{}, "chk_customers_credit"))
	for _, t := range get(m.ColumnTypes(&Customer{})) {
		length, _ := t.Length()
		nullable, _ := t.Nullable()
		primary, _ := t.PrimaryKey()
		auto, _ := t.AutoIncrement()
		value, _ := t.DefaultValue()
		kind, _ := t.ColumnType()
		say("column", t.Name(), t.DatabaseTypeName(), kind, length, nullable, primary, auto, value)
	}
	indexes := get(m.GetIndexes(&Customer{}))
	sort.Slice(indexes, func(i, j int) bool { return indexes[i].Name() < indexes[j].Name() })
	for _, i := range indexes {
		unique, _ := i.Unique()
		primary, _ := i.PrimaryKey()
		say("index", i.Name(), i.Columns(), unique, primary)
	}
}

func (c *gormClient) crud() {
	email := "ann@example.com"
	ann := Customer{Name: "Ann", Email: &email, Credit: 12.5, OK: true, Extra: `{"k": 1}`, Purchases: []Purchase{
		{What: "thing 0", Amount: 10, Labels: []Label{{Name: "red"}, {Name: "blue"}}}, {What: "thing 1", Amount: 20},
	}}
	must(c.db.Create(&ann).Error)
	say("created", ann.ID, ann.Purchases[0].ID, ann.Purchases[0].CustomerID, len(ann.Purchases[0].Labels))
	must(c.db.CreateInBatches([]Customer{{Name: "Bob"}, {Name: "Cy"}, {Name: "Di"}}, 2).Error)
	var found Customer
	must(c.db.Preload("Purchases.Labels").Preload(clause.Associations).First(&found, "name = ?", "Ann").Error)
	say("found", found.ID, found.Name, *found.Email, found.Credit, found.OK, found.Extra, found.CreatedAt.UTC(), found.Born == nil, len(found.Purchases), len(found.Purchases[0].Labels))
	var many []Customer
	must(c.db.Where("credit < ?", 5).Order("name DESC").Limit(2).Offset(1).Find(&many).Error)
	for _, m := range many {
		say("many", m.Name, m.Credit)
	}
	must(c.db.Model(&found).Updates(map[string]any{"credit": gorm.Expr("credit * ?", 2), "name": "Anna"}).Error)
	must(c.db.First(&found, found.ID).Error)
	say("updated", found.Name, found.Credit)
	must(c.db.Save(&Label{ID: 1, Name: "pink"}).Error)
	r := c.db.Clauses(clause.OnConflict{Columns: []clause.Column{{Name: "id"}}, DoUpdates: clause.AssignmentColumns([]string{"name"})}).Create(&[]Label{{ID: 2, Name: "navy"}, {ID: 90, Name: "gray"}})
	must(r.Error)
	say("upsert", r.RowsAffected)
	var names []string
	must(c.db.Model(&Label{}).Order("id").Pluck("name", &names).Error)
	say("labels", names)
	must(c.db.Delete(&Customer{}, "name = ?", "Cy").Error)
	var n, all int64
	must(c.db.Model(&Customer{}).Count(&n).Error)
	must(c.db.Unscoped().Model(&Customer{}).Count(&all).Error)
	say("soft delete", n, all)
	type total struct {
		Name string
		Sum  int64
	}
	var totals []total
	must(c.db.Model(&Customer{}).Select("customers.name, coalesce(sum(purchases.amount), 0) AS sum").Joins("LEFT JOIN purchases ON purchases.customer_id = customers.id").
		Group("customers.name").Having("coalesce(sum(purchases.amount), 0) >= ?", 0).Order("name").Scan(&totals).Error)
	say("totals", totals)
	rows := get(c.db.Model(&Purchase{}).Order("id").Rows())
	for rows.Next() {
		var p Purchase
		must(c.db.ScanRows(rows, &p))
		say("scanned", p.ID, p.What)
	}
	must(rows.Close())
	must(c.db.Model(&ann).Association("Purchases").Append(&Purchase{What: "thing 2"}))
	say("associated", c.db.Model(&ann).Association("Purchases").Count())
	must(c.db.Clauses(clause.Locking{Strength: "UPDATE", Options: "SKIP LOCKED"}).First(&found, 1).Error)
	var first Customer
	r = c.db.Where(Customer{Name: "Eve"}).Attrs(Customer{Credit: 3}).FirstOrCreate(&first)
	must(r.Error)
	say("first or create", first.Name, first.Credit, r.RowsAffected)
	must(c.db.FindInBatches(&many, 2, func(tx *gorm.DB, batch int) error {
		say("batch", batch, len(many))
		return nil
	}).Error)
}

func (c *gormClient) transactions() {
	stop := errors.New("stop")
	err := c.db.Transaction(func(tx *gorm.DB) error {
		must(tx.Model(&Customer{}).Where("id > 0").Update("credit", 99).Error)
		_ = tx.Transaction(func(inner *gorm.DB) error {
			must(inner.Exec("DELETE FROM purchase_labels").Error)
			must(inner.Exec("DELETE FROM purchases").Error)
			return stop
		})
		var n int64
		must(tx.Model(&Purchase{}).Count(&n).Error)
		say("inside", n)
		return stop
	})
	var sum float64
	must(c.db.Model(&Customer{}).Select("sum(credit)").Scan(&sum).Error)
	say("after", err, sum)
	prepared := c.db.Session(&gorm.Session{PrepareStmt: true})
	for i := range 3 {
		var name string
		must(prepared.Raw("SELECT name FROM customers WHERE id = ?", i+1).Scan(&name).Error)
		say("prepared", name)
	}
}

func (c *gormClient) errors() {
	err := c.db.Create(&Label{ID: 1, Name: "again"}).Error
	say("duplicate", errors.Is(err, gorm.ErrDuplicatedKey))
	if foreignKeys {
		err = c.db.Create(&Purchase{CustomerID: 999}).Error
		say("foreign key", errors.Is(err, gorm.ErrForeignKeyViolated))
	}
	say("missing", errors.Is(c.db.First(&Customer{}, 999).Error, gorm.ErrRecordNotFound))
	err = c.db.Model(&Customer{}).Where("id = 1").Update("credit", -1).Error
	say("check", errors.Is(err, gorm.ErrCheckConstraintViolated))
	tell(c.db.Exec("SELECT * FROM nowhere").Error)
	tell(c.db.Exec("UPDATE customers SET name = NULL WHERE id = 1").Error)
	must(c.db.Migrator().RenameColumn(&Label{}, "name", "title"))
	must(c.db.Migrator().DropTable("purchase_labels", &Purchase{}, &Customer{}, &Label{}))
	say("tables", get(c.db.Migrator().GetTables()))
}

func (c *gormClient) vector() {
	type Item struct {
		ID    int64
		Place string `gorm:"type:vector(3)"`
	}
	must(c.db.AutoMigrate(&Item{}))
	var items []Item
	for i := 1; i <= 40; i++ {
		items = append(items, Item{int64(i), fmt.Sprintf("[%d,%d,1]", i, i%5)})
	}
	must(c.db.Create(&items).Error)
	must(c.db.AutoMigrate(&Item{}))
	items = nil
	must(c.db.Order(clause.OrderBy{Expression: clause.Expr{SQL: "place <-> ?, id", Vars: []any{"[7,2,1]"}}}).Limit(3).Find(&items).Error)
	say("near", items)
}
