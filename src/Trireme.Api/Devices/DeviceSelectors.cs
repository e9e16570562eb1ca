using Trireme.Api.Expressions;
using Trireme.Api.Models.Resource.V1;
using Trireme.Cel;
using Trireme.Cel.Values;

namespace Trireme.Api.Devices;

/// <summary>The CEL environment of device selectors.</summary>
public static class DeviceSelectors
{
    private static readonly CelEnvironment s_environment = new(
        KubernetesLibrary.Functions,
        ("device", CelType.Object("kubernetes.DRADevice", FieldType))
    )
    {
        HasBindings = true,
    };

    private static readonly CelEnvironment s_text = new(KubernetesLibrary.Functions, ("text", CelType.String));
    private static readonly CelProgram s_quantity = s_text.Compile("quantity(text)");
    private static readonly CelProgram s_version = s_text.Compile("semver(text)");
    private static readonly MapShape s_strict = new(null);

    // An unknown domain reads as empty, so that a selector can be tried on another driver's devices.
    private static readonly MapShape s_domains = new(s_strict.Of([]));

    /// <summary>Compiles a selector, whose only variable is a <see cref="ValueOf(string, Device)"/>.</summary>
    public static CelProgram Compile(string expression) => s_environment.Compile(expression);

    /// <summary>A device as selectors see it.</summary>
    public static Value ValueOf(string driver, Device device) =>
        s_strict.Of([
            ("driver", driver),
            ("allowMultipleAllocations", device.AllowMultipleAllocations == true),
            ("attributes", ByDomain(driver, device.Attributes, AttributeValue)),
            (
                "capacity",
                ByDomain(driver, device.Capacity, capacity =>
                    Parse(s_quantity, $"{capacity.Value.GetValueOrDefault()}")
                )
            ),
        ]);

    /// <summary>Adds the driver's domain to the name of an attribute or capacity that has none.</summary>
    public static string Qualify(string driver, string name) =>
        name.Contains('/', StringComparison.Ordinal) ? name : $"{driver}/{name}";

    private static CelType? FieldType(string field) =>
        field switch
        {
            "driver" => CelType.String,
            "allowMultipleAllocations" => CelType.Bool,
            "attributes" or "capacity" => CelType.Map(CelType.String, CelType.Map(CelType.String, CelType.Dyn)),
            _ => null,
        };

    private static Value AttributeValue(DeviceAttribute attribute) =>
        attribute switch
        {
            { Int: { } number } => number,
            { Bool: { } flag } => flag,
            { String: { } text } => text,
            { Version: { } version } => Parse(s_version, version),
            _ => Value.Error("unsupported attribute type"),
        };

    private static Value Parse(CelProgram parser, string text) =>
        parser.Evaluate(new CostBudget(CelProgram.CostLimit), (Value)text);

    private static Value ByDomain<T>(string driver, Dictionary<string, T>? entries, Func<T, Value> convert) =>
        s_domains.Of(
            (entries ?? [])
                .Select(entry => (Name: Qualify(driver, entry.Key).Split('/', 2), Value: convert(entry.Value)))
                .GroupBy(entry => entry.Name[0], entry => (entry.Name[1], entry.Value))
                .Select(domain => (domain.Key, s_strict.Of(domain)))
        );

    private sealed class MapShape(Value? missing) : Shape
    {
        public Value Of(IEnumerable<(string Key, Value Value)> entries)
        {
            var map = new OrderedDictionary<string, Value>();
            foreach (var (key, value) in entries)
            {
                map[key] = value;
            }

            return Value.Of(ValueKind.Map, map, this);
        }

        public override int Count(object holder) => Entries(holder).Count;

        public override Value At(object holder, int index) => Entries(holder).GetAt(index).Key;

        public override Value? Find(object holder, Value key) =>
            key.Kind == ValueKind.String && Entries(holder).TryGetValue(key.Text, out var value) ? value : missing;

        private static OrderedDictionary<string, Value> Entries(object holder) =>
            (OrderedDictionary<string, Value>)holder;
    }
}
