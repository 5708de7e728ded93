package format

var BuiltInImports = builtInImports
